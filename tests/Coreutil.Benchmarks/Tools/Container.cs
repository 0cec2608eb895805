using System.Diagnostics;

namespace Coreutil.Benchmarks.Tools;

/// <summary>A new Debian with systemd, coreutil and its own network.</summary>
internal sealed class Container : IDisposable
{
    // The container gets its own cgroup, because its systemd would otherwise change the cgroup of this program.
    private const string Boot = """
        lower=$1 name=$2; cd "$3"; shift 3
        for cgroup; do mkdir -p "$cgroup"; echo $$ >"$cgroup/cgroup.procs"; done
        mkdir work root docker
        mount -t overlay overlay -o "lowerdir=$lower,upperdir=upper,workdir=work" root
        mount -t tmpfs tmpfs /run
        exec systemd-nspawn $FLAGS -q -D root --boot --keep-unit --register=no --private-network --link-journal=no -M "$name" --console=pipe
        """;

    private static readonly string _name = $"bench{Environment.ProcessId}";
    private static readonly string[] _cgroups = [.. ((string[])["/sys/fs/cgroup/unified", "/sys/fs/cgroup/systemd", "/sys/fs/cgroup"])
        .Where(hierarchy => File.Exists($"{hierarchy}/cgroup.procs")).Select(hierarchy => $"{hierarchy}/{_name}")];

    private readonly Bench _bench;
    private readonly Child _nspawn;
    private readonly Process? _init;

    public Container(Bench bench, IEnumerable<string> sleepingUnits, params IEnumerable<string> programs)
        : this(bench, sleepingUnits, [Bench.Binary, .. programs], runsDocker: false)
    {
    }

    private Container(Bench bench, IEnumerable<string> sleepingUnits, string[] programs, bool runsDocker)
    {
        string cache = Environment.GetEnvironmentVariable("XDG_CACHE_HOME") ?? $"{Environment.GetEnvironmentVariable("HOME")}/.cache";
        string lower = $"{cache}/coreutil/bookworm-systemd";
        if (!Environment.IsPrivilegedProcess || !Directory.Exists(lower) || !bench.Succeeds("systemd-nspawn", "--version"))
        {
            throw new SkippedException($"it needs root, systemd-nspawn and {lower}. Run ./build.sh test-system as root first");
        }

        string directory = bench.NewPath("container");
        bench.Run(["install", "-D", "-t", $"{directory}/upper/usr/bin", .. programs]);
        foreach (string file in sleepingUnits.Select(path => $"{directory}/upper{path}"))
        {
            Directory.CreateDirectory(Path.GetDirectoryName(file)!);
            File.WriteAllText(file, "[Service]\nExecStart=/bin/sleep infinity\n");
        }

        // Docker needs cgroup v2, the settings of its own network, and a directory that is not on an overlay.
        string[] forDocker =
        [
            "env", "SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1", "SYSTEMD_NSPAWN_API_VFS_WRITABLE=network",
            $"FLAGS=--system-call-filter=@keyring --system-call-filter=bpf --bind={directory}/docker:/var/lib/docker",
        ];
        string[] settings = runsDocker ? forDocker : [];
        _bench = bench;
        _nspawn = new(bench, [.. settings, "unshare", "--mount", "sh", "-ec", Boot, "boot", lower, _name, directory, .. _cgroups]);
        try
        {
            string[] findInit = ["pgrep", "-P", $"{_nspawn.Id}", "-x", "systemd"];
            bench.Until("the container's systemd", _nspawn, () => bench.Succeeds(findInit));
            _init = Process.GetProcessById(int.Parse(bench.Run(findInit)));
            Until("systemctl is-system-running --wait | grep -E 'running|degraded'");
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    public static Container WithDocker(Bench bench, string coreutil) => new(bench, [], [coreutil, "/bin/busybox"], runsDocker: true);

    public string Run(params string[] command) => _bench.Run(Inside(command));

    public void Until(string script) => _bench.Until($"`{script}`", _nspawn, () => _bench.Succeeds(Inside(["sh", "-c", script])));

    public Usage UsageOf(string processId) => new($"/proc/{_init!.Id}/root/proc/{processId}");

    public void Dispose()
    {
        // The kernel ends all processes of the container with its first one.
        _init?.Kill();
        _init?.Dispose();
        SpinWait.SpinUntil(() => _init is null || _nspawn.HasExited, Bench.Patience);
        _nspawn.Dispose();
        Array.ForEach(Array.FindAll(_cgroups, Directory.Exists), Cgroups.Remove);
    }

    private string[] Inside(string[] command) => ["nsenter", "-t", $"{_init!.Id}", "-m", "-p", "-u", "-i", "-n", "--", .. command];
}
