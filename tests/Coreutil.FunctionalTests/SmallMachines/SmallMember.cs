using System.Globalization;

namespace Coreutil.FunctionalTests.SmallMachines;

/// <param name="Megabytes">The memory that the runtime reports, in MiB.</param>
/// <param name="Variables">They tell it to the runtime. None if it follows from the cgroup.</param>
/// <param name="CgroupMegabytes">The kernel kills the member above it. Null without a cgroup.</param>
internal sealed record SmallMachine(long Megabytes, string[] Variables, long? CgroupMegabytes)
{
    public static SmallMachine Named(string name) => name switch
    {
        "cgroup" => new(384, [], 512),

        // With only the first variable, the runtime would assume a container, and use three quarters of it.
        "machine" => new(960, ["DOTNET_GCTotalPhysicalMemory", "DOTNET_GCHeapHardLimit"], 900),
        _ => new(64, ["DOTNET_GCHeapHardLimit"], null),
    };
}

/// <summary>A member with little memory that can be killed and started again.</summary>
internal sealed class SmallMember(SmallMachine machine, long quotaBytes) : IAsyncDisposable
{
    private static readonly TimeSpan _patience = TimeSpan.FromMinutes(5);
    private static int _count;

    private readonly TemporaryDirectory _directory = new();
    private readonly string _name = $"coreutil-soak-{Environment.ProcessId}-{Interlocked.Increment(ref _count)}";
    private readonly string _peerUrl = $"http://127.0.0.1:{FreePorts.Next()}";
    private MemoryCgroup? _cgroup;
    private Daemon? _daemon;
    private long _peakKilobytes;

    public string Url { get; } = $"http://127.0.0.1:{FreePorts.Next()}";

    public string Log => _daemon!.Log;

    /// <summary>The largest resident memory of all its starts, in MiB.</summary>
    public long ReadPeak()
    {
        string line = File.ReadLines($"/proc/{_daemon!.ProcessId}/status").First(row => row.StartsWith("VmHWM:", StringComparison.Ordinal));
        _peakKilobytes = Math.Max(_peakKilobytes, long.Parse(line["VmHWM:".Length..^"kB".Length], CultureInfo.InvariantCulture));
        return _peakKilobytes >> 10;
    }

    public async Task StartAsync(params SmallMember[] others)
    {
        _cgroup ??= machine.CgroupMegabytes is { } limit ? new(limit << 20) : null;
        string enter = _cgroup is null ? "" : $"echo $$ >{_cgroup.Directory}/cgroup.procs; ";
        string variables = string.Concat(machine.Variables.Select(name => $"export {name}={machine.Megabytes << 20:x}; "));
        string cluster = string.Join(',', others.Union([this]).Select(member => $"{member._name}={member._peerUrl}"));
        string[] arguments =
        [
            "-ec", $"{enter}{variables}exec \"$@\"", "sh", Published.Link("etcd"), "--enable-v3", $"--name={_name}",
            $"--data-dir={_directory["m"]}", $"--listen-client-urls={Url}", $"--advertise-client-urls={Url}",
            $"--listen-peer-urls={_peerUrl}", $"--initial-advertise-peer-urls={_peerUrl}", $"--initial-cluster={cluster}",
            $"--quota-backend-bytes={quotaBytes}", "--max-snapshots=2", "--corrupt-check-time=20s",

            // The time limit of a request follows it, and a busy machine needs long for the delete of all keys.
            $"--election-timeout={(others.Length == 0 ? 50_000 : 10_000)}",
        ];
        _daemon = await Daemon.StartAsync("/bin/sh", arguments, () => Task.FromResult(true));
        await UntilAsync(() => Daemon.SucceedsAsync($"{Url}/v2/keys/?quorum=true"), "the member does not start");
    }

    public Task UntilAsync(Func<Task<bool>> condition, string failure) => _daemon!.UntilAsync(condition, _patience, failure);

    public async Task KillAsync()
    {
        ReadPeak();
        await _daemon!.EndAsync("KILL");
        await _daemon.DisposeAsync();
        _daemon = null;
    }

    public async ValueTask DisposeAsync()
    {
        if (_daemon is not null)
        {
            await _daemon.DisposeAsync();
            TestContext.Current.TestOutputHelper?.WriteLine(string.Join('\n', Log.Split('\n').TakeLast(30).Where(IsTrouble)));
        }

        _cgroup?.Dispose();
        _directory.Dispose();

        static bool IsTrouble(string line) => !line.Contains(" I | ", StringComparison.Ordinal);
    }
}
