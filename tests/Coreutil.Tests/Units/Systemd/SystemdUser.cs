using System.Diagnostics;
using System.Globalization;
using Coreutil.Core.Linux;

namespace Coreutil.Tests.Units.Systemd;

/// <summary>A real systemd in user mode with a bus, in its own mount and cgroup namespaces. It ends with the test.</summary>
internal sealed class SystemdUser : IAsyncDisposable
{
    private static int _count;

    private readonly Process _process;
    private readonly string _name;

    private SystemdUser(Process process, string name)
    {
        _process = process;
        _name = name;
    }

    /// <summary>The private /run of this systemd, as a path that the test can use.</summary>
    public string RuntimeDirectory => $"/proc/{_process.Id.ToString(CultureInfo.InvariantCulture)}/root/run/user/0";

    /// <summary>A runtime directory that has systemd's own socket, but no bus. A client prefers a bus.</summary>
    public string DirectoryWithoutBus => $"{RuntimeDirectory}/without-bus";

    public int ProcessId => _process.Id;

    public static async Task<SystemdUser> StartAsync()
    {
        Assert.SkipUnless(Environment.UserName == "root" && File.Exists("/lib/systemd/systemd") && File.Exists("/usr/bin/dbus-daemon"), "needs root, systemd and dbus-daemon");
        string name = $"coreutil-test-{Environment.ProcessId}-{Interlocked.Increment(ref _count)}";
        string script = $"""
            for c in unified systemd; do
              [ -d /sys/fs/cgroup/$c ] || continue
              mkdir -p /sys/fs/cgroup/$c/{name} && echo $BASHPID > /sys/fs/cgroup/$c/{name}/cgroup.procs
            done
            mount --make-rprivate /; mount -t tmpfs tmpfs /run; mkdir -p /run/systemd/system /run/user/0; chmod 700 /run/user/0
            dbus-daemon --session --address=unix:path=/run/user/0/bus --nofork --nopidfile & 
            export XDG_RUNTIME_DIR=/run/user/0 DBUS_SESSION_BUS_ADDRESS=unix:path=/run/user/0/bus XDG_CONFIG_HOME=/run/config
            while [ ! -S /run/user/0/bus ]; do sleep 0.05; done
            mkdir /run/user/0/without-bus; ln -s ../systemd /run/user/0/without-bus/systemd
            exec /lib/systemd/systemd --user --unit=basic.target
            """;
        var start = new ProcessStartInfo("unshare", ["--mount", "--cgroup", "bash", "-c", script]) { RedirectStandardError = true, RedirectStandardOutput = true };
        var systemd = new SystemdUser(Process.Start(start)!, name);
        systemd._process.BeginErrorReadLine();
        systemd._process.BeginOutputReadLine();
        for (int attempt = 0; !File.Exists($"{systemd.RuntimeDirectory}/systemd/private"); attempt++)
        {
            Assert.False(systemd._process.HasExited, "systemd --user ended at once");
            Assert.True(attempt < 2400, "systemd --user does not listen on its private socket after two minutes");
            await Task.Delay(50);
        }

        return systemd;
    }

    /// <summary>Ends the bus. systemd starts another one for the next client.</summary>
    public async Task EndBusAsync()
    {
        foreach (int member in Hierarchies.SelectMany(MembersOf).Where(IsBus))
        {
            await KillAsync(member);
        }

        static bool IsBus(int member) => SmallFile.TryReadText($"/proc/{member}/comm") == "dbus-daemon\n";
    }

    public async ValueTask DisposeAsync()
    {
        foreach (string hierarchy in Hierarchies)
        {
            await EndAllAsync(hierarchy);
        }

        await _process.WaitForExitAsync();
        _process.Dispose();
    }

    private string[] Hierarchies => [$"/sys/fs/cgroup/unified/{_name}", $"/sys/fs/cgroup/systemd/{_name}"];

    /// <summary>Skips a group that vanishes during the read, because systemd removes that of each unit that stops.</summary>
    private static int[] MembersOf(string directory) => new ControlGroup("", directory).ReadProcesses();

    private static async Task KillAsync(int process)
    {
        using var kill = Process.Start("kill", ["-9", $"{process}"]);
        await kill.WaitForExitAsync();
    }

    private static async Task EndAllAsync(string directory)
    {
        for (int attempt = 0; attempt < 100 && Directory.Exists(directory); attempt++)
        {
            foreach (int member in MembersOf(directory))
            {
                await KillAsync(member);
            }

            try
            {
                foreach (string inner in Directory.EnumerateDirectories(directory, "*", SearchOption.AllDirectories).OrderByDescending(path => path.Length))
                {
                    Directory.Delete(inner);
                }

                Directory.Delete(directory);
            }
            catch (IOException)
            {
                await Task.Delay(50);
            }
        }
    }
}
