namespace Coreutil.Benchmarks.Tools;

/// <summary>
/// Runs a daemon with its own processes and its own network, which has only the loopback interface. So the daemon reaches nothing outside,
/// and all that it starts can be counted and ends with it.
/// </summary>
internal sealed class Sandbox : IDisposable
{
    private const string FirstProcess = """ip link set lo up; "$@" & trap "kill $!; wait" TERM; wait""";

    private readonly Bench _bench;
    private readonly Child _unshare;

    public Sandbox(Bench bench, params string[] daemon)
    {
        _bench = bench;
        _unshare = new(bench, ["unshare", "--pid", "--net", "--mount-proc", "--kill-child", "sh", "-ec", FirstProcess, "sh", .. daemon]);
        string children = $"/proc/{_unshare.Id}/task/{_unshare.Id}/children";
        bench.Until("the first process of the sandbox", _unshare, () => File.ReadAllText(children).Length > 0);
        First = File.ReadAllText(children).Trim();
    }

    private string First { get; }

    /// <summary>All processes except the first one, which only waits.</summary>
    public Usage[] Processes =>
        [.. Directory.GetDirectories($"/proc/{First}/root/proc")
            .Where(directory => int.TryParse(Path.GetFileName(directory), out int id) && id > 1)
            .Select(directory => new Usage(directory))];

    public static void SkipWithoutRoot()
    {
        if (!Environment.IsPrivilegedProcess)
        {
            throw new SkippedException("it needs root, because each program gets its own namespaces");
        }
    }

    public string[] Inside(params string[] command) => ["nsenter", "-t", First, "--net", "--", .. command];

    /// <summary>Joins the networks of two sandboxes with a virtual cable.</summary>
    public void Connect(string address, Sandbox other, string otherAddress)
    {
        _bench.Run(Inside("ip", "link", "add", "eth0", "type", "veth", "peer", "name", "eth0", "netns", other.First));
        _bench.Run(Inside("sh", "-ec", Raise(address)));
        _bench.Run(other.Inside("sh", "-ec", Raise(otherAddress)));

        static string Raise(string own) => $"ip address add {own}/24 dev eth0; ip link set eth0 up";
    }

    public void Until(string expected, Func<bool> isReached, int pauseMilliseconds) =>
        _bench.Until(expected, _unshare, isReached, Child.LongestRun, pauseMilliseconds);

    /// <summary>Asks the daemon to end, so that it cleans up, and waits for that.</summary>
    public void Stop()
    {
        _bench.Run("sh", "-c", $"kill {First}");
        _unshare.WaitForExit();
    }

    public void Dispose() => _unshare.Dispose();
}
