using System.Diagnostics;
using System.Globalization;

namespace Coreutil.FunctionalTests.Units;

/// <summary>A machine with a real systemd. systemd-nspawn boots Debian on an overlay of a root directory that build.sh keeps in the cache.</summary>
internal sealed class NspawnHost : IAsyncDisposable
{
    private const int RebootExitCode = 133;

    private static int _count;

    private readonly string _directory;
    private readonly string _name;
    private readonly string _script;
    private readonly string? _plugPublicCable;
    private Process _process = null!;
    private string _leader = "";
    private volatile bool _wantsReboot;

    private NspawnHost(string directory, string name, string script, string? plugPublicCable)
    {
        _directory = directory;
        _name = name;
        _script = script;
        _plugPublicCable = plugPublicCable;
    }

    /// <summary>Debian 12, with the programs that tests need.</summary>
    public static string Root => CacheDirectory.Of("bookworm-systemd");

    /// <summary>Debian 13, with little more than systemd and nftables.</summary>
    public static string NewestRoot => CacheDirectory.Of("trixie-systemd");

    /// <summary>Debian's unstable branch, with Docker, ufw, needrestart, uutils and sudo-rs.</summary>
    public static string UnstableRoot => $"{CacheDirectory.Of("sid-rented")}:{CacheDirectory.Of("sid-systemd")}";

    /// <summary>Debian 12 below a layer with ufw, needrestart and WireGuard.</summary>
    public static string NetworkRoot => $"{CacheDirectory.Of("bookworm-net")}:{Root}";

    /// <summary>Debian 12 below a layer with Node.js and PostgreSQL, in the notation of an overlay.</summary>
    public static string ShopRoot => $"{CacheDirectory.Of("bookworm-shop")}:{NetworkRoot}";

    /// <summary>Debian 12 below a layer with Node.js, Express, gunicorn, Django, uvicorn, Apache and PHP.</summary>
    public static string WebRoot => $"{CacheDirectory.Of("bookworm-frameworks")}:{NetworkRoot}";

    /// <summary><see cref="WebRoot"/> with PostgreSQL. Where both layers have created a directory, the upper one wins.</summary>
    public static string GuideRoot => $"{CacheDirectory.Of("bookworm-frameworks")}:{ShopRoot}";

    public static bool IsPossible => Environment.UserName == "root" && Directory.Exists(Root) && File.Exists("/usr/bin/systemd-nspawn");

    public static void SkipUnlessPossible(string? root = null)
    {
        root ??= Root;
        Assert.SkipUnless(Environment.UserName == "root", "hosts with systemd need root");
        Assert.SkipUnless(File.Exists("/usr/bin/systemd-nspawn"), "systemd-nspawn is missing: install systemd-container");
        bool isComplete = root.Split(':').All(layer => Directory.Exists($"{layer}/etc"));
        Assert.SkipUnless(isComplete, $"the root directory of hosts is missing: {root} (./build.sh test-system makes it)");
    }

    /// <summary>The name is short enough for a network interface.</summary>
    public string Name => _name;

    /// <summary>The other end of the interface host0, in the network's namespace.</summary>
    public string PrivateCable => $"vb-{_name}";

    /// <summary>The other end of the interface public0, if the host has a public network.</summary>
    public string PublicCable => $"vp-{_name}";

    public bool IsRunning => !_process.HasExited;

    public int Boots { get; private set; }

    /// <summary>
    /// unshare forks in place of nsenter, which would stop itself for good when a shutdown pauses all processes of the host. The temporary
    /// directory of the tests does not exist in the host.
    /// </summary>
    private string[] Entrance =>
        ["-t", _leader, "-m", "-p", "-u", "-i", "-n", "--no-fork", "--", "/usr/bin/unshare", "--fork", "/usr/bin/env", "-u", "TMPDIR"];

    /// <summary>Boots a host. <paramref name="prepare"/> adds files to those of Debian.</summary>
    /// <param name="directory">A directory on a file system that supports overlays.</param>
    /// <param name="prepare">Fills the upper directory of the overlay.</param>
    /// <param name="network">A network namespace and the bridge in it, or null for no network.</param>
    /// <param name="runsDocker">Whether the host gets the rights and the disk that dockerd needs.</param>
    /// <param name="root">The root directory. Null: <see cref="Root"/>.</param>
    /// <param name="publicBridge">A second bridge in that namespace, for the interface public0.</param>
    /// <param name="binds">Directories of this machine that the host can read, as <c>from:to</c>.</param>
    public static async Task<NspawnHost> StartAsync(
        string directory,
        Func<string, Task> prepare,
        (string Namespace, string Bridge)? network = null,
        bool runsDocker = false,
        string? root = null,
        string? publicBridge = null,
        params string[] binds)
    {
        string name = string.Create(CultureInfo.InvariantCulture, $"c{Environment.ProcessId % 100000}n{Interlocked.Increment(ref _count)}");
        foreach (string part in (string[])["upper", "work", "root", "docker"])
        {
            Directory.CreateDirectory(Path.Combine(directory, part));
        }

        MaskGenerators(root ?? Root, Path.Combine(directory, "upper"));
        MaskIdleUnits(Path.Combine(directory, "upper"));
        QuietContainerd(Path.Combine(directory, "upper"));
        await prepare(Path.Combine(directory, "upper"));

        // The script uses nsenter, because "ip netns exec" would mount /sys again.
        string enter = network is null ? "" : $"nsenter --net=/run/netns/{network.Value.Namespace}";
        string connect = network is null ? "--private-network" : $"--network-bridge={network.Value.Bridge}";
        string connectPublic = publicBridge is null ? "" : $"--network-veth-extra=vp-{name}:public0";
        string seen = string.Join(' ', binds.Select(bind => $"--bind-ro={bind}"));

        // Docker needs cgroup v2, the settings of its own network, and a directory that is not on an overlay.
        string nspawn = runsDocker
            ? $"env SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1 SYSTEMD_NSPAWN_API_VFS_WRITABLE=network systemd-nspawn --system-call-filter='@keyring bpf' --bind={directory}/docker:/var/lib/docker"
            : "systemd-nspawn";

        // Each container begins in its own cgroup. Two containers in the same one would interfere. A crash may have left its interface behind.
        string script = $"""
            set -e
            for hierarchy in /sys/fs/cgroup/unified /sys/fs/cgroup/systemd /sys/fs/cgroup; do
              [ -f $hierarchy/cgroup.procs ] || continue
              mkdir -p $hierarchy/{name} && echo $BASHPID >$hierarchy/{name}/cgroup.procs
            done
            {(network is null ? "" : $"{enter} ip link del vb-{name} 2>/dev/null || true")}
            {(publicBridge is null ? "" : $"{enter} ip link del vp-{name} 2>/dev/null || true")}
            mount -t overlay overlay -o lowerdir={root ?? Root},upperdir={directory}/upper,workdir={directory}/work {directory}/root
            exec {enter} {nspawn} -q -D {directory}/root --boot --keep-unit --register=no {connect} {connectPublic} \
              -M {name} {seen} --console=pipe </dev/null
            """;

        // systemd-nspawn connects only one interface to a bridge.
        string? plugPublicCable = publicBridge is null ? null : $"{enter} ip link set vp-{name} master {publicBridge} up";
        var host = new NspawnHost(directory, name, script, plugPublicCable);
        await host.BootAsync();
        return host;
    }

    /// <summary>Runs a command in the host, as root.</summary>
    public Task<Outcome> RunAsync(string command, TimeSpan? limit = null) => Published.RunAsync("nsenter", [.. Entrance, "/bin/bash", "-c", command], limit);

    /// <summary>Runs a command of this machine in the host's network, where a shutdown of the host does not touch it.</summary>
    public Task<Outcome> RunInNetworkAsync(string command) =>
        Published.RunAsync("nsenter", ["-t", _leader, "-n", "/bin/bash", "-c", command]);

    /// <summary>Starts a program in the host, as root, with pipes to its streams.</summary>
    public Process Start(IEnumerable<string> commandLine) => Published.Start("nsenter", [.. Entrance, .. commandLine]);

    /// <summary>Repeats a command until it succeeds, and returns its standard output. The test fails after a minute.</summary>
    public Task<string> UntilAsync(string command) =>
        ShellAsync($"until ({command}) >/dev/null 2>&1 || [ $SECONDS -ge 60 ]; do {Polling.ShellPause}; done; {command}");

    /// <summary>Runs a command in the host, as root, and returns its standard output. The test fails if the command fails.</summary>
    public async Task<string> ShellAsync(string command) => (await RunAsync(command, TimeSpan.FromMinutes(2))).Of(command);

    /// <summary>Starts a command in the host and returns at once. The command ends with the host.</summary>
    public Task StartInsideAsync(string command) => RunAsync($"setsid bash -c '{command}' >/dev/null 2>&1 </dev/null & sleep 0.1");

    /// <summary>The path of a file of the host, for access from this machine.</summary>
    public string Inside(string path) => $"/proc/{_leader}/root{path}";

    /// <summary>Sends a signal from outside, because the kernel protects the first process from those of its own host.</summary>
    public async Task SignalSystemdAsync(string signal)
    {
        Assert.True(IsRunning, $"{_name} is off, and another process may have the ID of its systemd");
        (await Published.SignalAsync(signal, _leader)).Of($"kill -s {signal}");
    }

    /// <summary>Kills the host, whose unsynced writes stay, and waits until it is off. Its daemons can answer for a moment.</summary>
    public async Task CrashAsync()
    {
        // A host that is already off gets no signal, because another process may have its ID.
        if (!_process.HasExited)
        {
            await Published.RunAsync("kill", ["-KILL", _leader]);
            await _process.WaitForExitAsync();
        }
    }

    /// <summary>Kills the host unless it is off, and boots it again.</summary>
    public async Task RestartAsync()
    {
        await CrashAsync();
        _process.Dispose();
        await BootAsync();
    }

    /// <summary>Boots the host again after each reboot of its own, for which systemd-nspawn only ends with a special code.</summary>
    public async Task FollowRebootsAsync(CancellationToken until)
    {
        for (; !until.IsCancellationRequested; await Task.Delay(200, CancellationToken.None))
        {
            if (_wantsReboot)
            {
                _wantsReboot = false;
                await RestartAsync();
            }
        }
    }

    /// <summary>Ends all processes but the first one, and boots again (systemd-soft-reboot.service(8)).</summary>
    public async Task SoftRebootAsync()
    {
        const string Count = "systemctl show --property SoftRebootsCount --value";
        const string IsUp = "systemctl is-system-running | grep -xE 'running|degraded'";
        string before = (await ShellAsync(Count)).Trim();

        // The reboot may end any of these commands too.
        await RunAsync("systemctl soft-reboot");
        for (int attempt = 0; attempt < 300; attempt++)
        {
            if ((await RunAsync($"[ $({Count}) -gt {before} ] && {IsUp}")).ExitCode == 0)
            {
                return;
            }

            await Task.Delay(200);
        }

        throw new InvalidOperationException("the host did not come back from a soft reboot in a minute");
    }

    public async ValueTask DisposeAsync()
    {
        await CrashAsync();
        _process.Dispose();
        foreach (string hierarchy in (string[])["/sys/fs/cgroup/unified", "/sys/fs/cgroup/systemd", "/sys/fs/cgroup"])
        {
            if (Directory.Exists($"{hierarchy}/{_name}"))
            {
                await Published.RunAsync("find", [$"{hierarchy}/{_name}", "-depth", "-type", "d", "-exec", "rmdir", "{}", ";"]);
            }
        }

        await Published.RunAsync("rm", ["-rf", _directory]);
    }

    /// <summary>Each reload would run systemd's dozen generators for disks and consoles, which these hosts do not have.</summary>
    private static void MaskGenerators(string root, string upper)
    {
        var generators = new DirectoryInfo($"{root.Split(':')[^1]}/lib/systemd/system-generators").GetFiles("systemd-*");
        Mask($"{upper}/etc/systemd/system-generators", generators.Select(generator => generator.Name));
    }

    /// <summary>No test needs these, but each boot and reload would read them, and logind would follow each change of each unit.</summary>
    private static void MaskIdleUnits(string upper)
    {
        string[] units =
        [
            "apt-daily.timer", "apt-daily-upgrade.timer", "dpkg-db-backup.timer", "e2scrub_all.timer", "e2scrub_reap.service",
            "fstrim.timer", "getty.target", "phpsessionclean.timer", "systemd-logind.service", "systemd-update-utmp.service",
            "systemd-update-utmp-runlevel.service",
        ];
        Mask($"{upper}/etc/systemd/system.control", units);
    }

    /// <summary>
    /// An idle containerd wakes the more often, the faster its last collection of garbage was, and these hosts have their files in memory.
    /// Docker does not use the plugin for Kubernetes.
    /// </summary>
    private static void QuietContainerd(string upper)
    {
        Directory.CreateDirectory($"{upper}/etc/containerd");
        File.WriteAllText($"{upper}/etc/containerd/config.toml", """
            version = 2
            disabled_plugins = ["io.containerd.grpc.v1.cri"]
            [plugins."io.containerd.gc.v1.scheduler"]
            pause_threshold = 0.0005
            """);
    }

    private static void Mask(string directory, IEnumerable<string> names)
    {
        Directory.CreateDirectory(directory);
        foreach (string mask in names.Select(name => Path.Combine(directory, name)))
        {
            File.Delete(mask);
            File.CreateSymbolicLink(mask, "/dev/null");
        }
    }

    private static async Task<string> LeaderOfAsync(Process nspawn)
    {
        for (int attempt = 0; attempt < 300; attempt++)
        {
            Assert.False(nspawn.HasExited, "systemd-nspawn ended at once");
            string children = $"/proc/{nspawn.Id.ToString(CultureInfo.InvariantCulture)}/task/{nspawn.Id.ToString(CultureInfo.InvariantCulture)}/children";
            string leader = File.ReadAllText(children).Trim();
            if (leader.Length > 0 && !leader.Contains(' ', StringComparison.Ordinal)
                && File.ReadAllText($"/proc/{nspawn.Id.ToString(CultureInfo.InvariantCulture)}/comm").StartsWith("systemd-nspawn", StringComparison.Ordinal)
                && TryReadName(leader) is "systemd" or "init")
            {
                return leader;
            }

            await Task.Delay(100);
        }

        throw new InvalidOperationException("the host's first process did not appear");
    }

    /// <summary>Returns null if the process has ended. systemd-nspawn has short-lived children before the first process of the host.</summary>
    private static string? TryReadName(string processId)
    {
        try
        {
            return File.ReadAllText($"/proc/{processId}/comm").Trim();
        }
        catch (IOException)
        {
            return null;
        }
    }

    private async Task BootAsync()
    {
        _process = Published.Start("unshare", ["--mount", "--propagation", "private", "bash", "-c", _script]);
        _process.Exited += (ended, _) => _wantsReboot = ((Process)ended!).ExitCode == RebootExitCode;
        _process.EnableRaisingEvents = true;
        Boots++;
        _process.BeginOutputReadLine();
        _process.BeginErrorReadLine();
        _leader = await LeaderOfAsync(_process);
        if (_plugPublicCable is not null)
        {
            await Published.ShellAsync(_plugPublicCable);
        }

        for (int attempt = 0; attempt < 300; attempt++)
        {
            if ((await RunAsync("systemctl is-system-running --wait")).Output.Trim() is "running" or "degraded")
            {
                return;
            }

            await Task.Delay(200);
        }

        throw new InvalidOperationException("the host did not boot in a minute");
    }
}
