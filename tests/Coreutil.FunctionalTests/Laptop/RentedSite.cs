using System.Globalization;
using Coreutil.FunctionalTests.Backups;
using Coreutil.FunctionalTests.Documents;
using Coreutil.FunctionalTests.Routes;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Laptop;

/// <summary>
/// Servers as a provider hands them over, and the laptop of their user ann. Each server has a public and a private network, a user with
/// sudo and a talkative shell, and sshd on port 2222 behind <c>ufw limit</c>. Only ann's <c>~/.ssh</c> knows them, as web1, web2 and so on.
/// </summary>
internal sealed class RentedSite(HostNetwork network, NspawnHost laptop, NspawnHost[] servers) : IAsyncDisposable
{
    public const string PrivateNetwork = "10.0.0.0/24";

    private const string PrepareServer = """
        set -e
        useradd -p '*' -m -s /bin/bash admin; echo 'admin ALL=(ALL) NOPASSWD:ALL' >/etc/sudoers.d/admin
        sed -i '1i printf "Welcome to $(hostname)"; echo Be careful >&2' ~admin/.bashrc
        printf '%s\n' 'Port 2222' 'PermitRootLogin no' >/etc/ssh/sshd_config.d/rented.conf
        rm -f /etc/ssh/ssh_host_*; ssh-keygen -A; systemctl enable ssh; systemctl restart ssh
        ufw limit 2222/tcp; ufw --force enable
        """;

    // Ubuntu has these in place of GNU's coreutils and of sudo.
    private const string UseRust = """
        set -e
        for program in /usr/lib/cargo/bin/coreutils/*; do
          [ ! -e /usr/bin/${program##*/} ] || /usr/lib/cargo/bin/coreutils/ln -sf $program /usr/bin/
        done
        ln -s sudo-rs /usr/bin/sudo; [ -f /etc/sudoers ] || echo '@includedir /etc/sudoers.d' >/etc/sudoers
        stat --version | grep uutils
        """;

    // Docker 29 has containerd's store by default. Its files must not lie on the overlay of the host.
    private const string UseContainerdStore = """
        set -e
        sed -i '1a root = "/var/lib/docker/containerd-root"' /etc/containerd/config.toml
        sed -i 's/^{/{ "features": { "containerd-snapshotter": true },/' /etc/docker/daemon.json
        systemctl restart containerd docker; docker info | grep io.containerd.snapshotter
        """;

    private readonly LoginShell _shell = LoginShell.Open(laptop, "ann");

    public HostNetwork Network => network;

    public NspawnHost Laptop => laptop;

    public NspawnHost[] Servers => servers;

    /// <summary>The most logins that one server has seen during the last command.</summary>
    public int Logins { get; private set; }

    /// <param name="isNewest">The servers and the laptop have Debian's unstable branch, and the guides' stand-ins for the internet.</param>
    public static async Task<RentedSite> StartAsync(int count, bool isNewest = false)
    {
        NspawnHost.SkipUnlessPossible(isNewest ? NspawnHost.UnstableRoot : null);
        string root = isNewest ? NspawnHost.GuideRoot : NspawnHost.NetworkRoot;
        var network = await HostNetwork.StartAsync(root: root, publicGateway: "203.0.113.254");
        try
        {
            var booting = Task.WhenAll(Enumerable.Range(1, count).Select(number => BootAsync(network, number, $"web{number}", isNewest)));
            var laptop = BootAsync(network, 7, "laptop", isNewest);
            await Task.WhenAll(booting, laptop, isNewest ? GuideSite.StartInternetAsync(network) : Task.CompletedTask);
            await Task.WhenAll((await booting).Select(server => server.ShellAsync(PrepareServer)));
            await IntroduceAsync(await laptop, await booting);
            return new(network, await laptop, await booting);
        }
        catch
        {
            await network.DisposeAsync();
            throw;
        }
    }

    /// <summary>Returns the command that <c>fleetctl setup</c> has printed for the laptop.</summary>
    public static string FindPrintedCommand(string output) =>
        string.Join('\n', output.Split('\n').SkipWhile(line => !IsCommand(line)).TakeWhile(IsCommand));

    /// <summary>
    /// Types a command in ann's shell, and returns both its outputs. She has paused before, so ufw has forgotten her logins.
    /// </summary>
    public async Task<string> TypeAsync(string command, int exitCode = 0)
    {
        await Task.WhenAll(servers.Select(server => server.ShellAsync("echo / >/proc/net/xt_recent/DEFAULT")));
        int[] before = await CountLoginsAsync();
        await _shell.TypeAsync(command);
        await _shell.ReadAsync(TimeSpan.FromMinutes(8));
        Logins = (await CountLoginsAsync()).Zip(before, (now, earlier) => now - earlier).Max();
        TestContext.Current.TestOutputHelper!.WriteLine($"$ {command}\n{_shell.Output}[exit code {_shell.ExitCode}, {Logins} logins]");
        Assert.True(_shell.ExitCode == exitCode, $"exit code {_shell.ExitCode}: {command}\n{_shell.Output}");
        return _shell.Output;
    }

    /// <summary>Returns the page as a visitor gets it from the public address of each server.</summary>
    public async Task<string[]> VisitAsync(string host) => await Task.WhenAll(Enumerable.Range(1, servers.Length)
        .Select(number => laptop.ShellAsync($"curl -sS -m 5 -H Host:{host} 203.0.113.{number}")));

    public async ValueTask DisposeAsync()
    {
        _shell.Dispose();
        await network.DisposeAsync();
    }

    private static bool IsCommand(string line) => line.StartsWith("    ssh ", StringComparison.Ordinal);

    private static async Task<NspawnHost> BootAsync(HostNetwork network, int number, string name, bool isNewest)
    {
        Assert.SkipUnless(File.Exists("/bin/busybox"), "busybox is missing: install busybox-static");
        string[] binds = [$"{await Published.Release}:/root/release", "/bin/busybox:/image/busybox"];
        if (!isNewest)
        {
            return await network.BootAsync(number, name, [.. binds, BackupSite.ResticOf(number)]);
        }

        var host = await network.BootFromAsync(NspawnHost.UnstableRoot, number, name, [.. binds, Pebble.Bind]);
        await host.ShellAsync($"{UseRust}\n{GuideSite.UseStandIns}\n{BackupSite.WriteLogins}\n{UseContainerdStore}");
        return host;
    }

    /// <summary>ssh knows each host only by the hashed name of its Ed25519 key, as after a first login on Debian or Ubuntu.</summary>
    private static async Task IntroduceAsync(NspawnHost laptop, NspawnHost[] servers)
    {
        string key = await laptop.ShellAsync($$"""
            set -e
            tar -xzf /root/release/*-x64.tar.gz --strip-components 2 -C /usr/bin usr/bin/coreutil; ln -s coreutil /usr/bin/fleetctl
            useradd -m -G docker ann; cd ~ann; mkdir -p .ssh out/release; cp /root/release/{install.sh,*.tar.gz*} out/release
            find /root -maxdepth 1 -name '*.env' -exec cp {} . ';'
            for n in $(seq {{servers.Length}}); do
              printf '%s\n' "Host web$n" "  HostName 203.0.113.$n" '  User admin' '  Port 2222' '  IdentityFile ~/.ssh/rented' >>.ssh/config
              ssh-keyscan -H -t ed25519 -p 2222 203.0.113.$n >>.ssh/known_hosts
            done
            ssh-keygen -q -t ed25519 -N '' -f .ssh/rented; chown -R ann .; cat .ssh/rented.pub
            """);
        await Task.WhenAll(servers.Select(server => server.ShellAsync($"mkdir ~admin/.ssh; echo '{key}' >~admin/.ssh/authorized_keys")));
    }

    private async Task<int[]> CountLoginsAsync()
    {
        const string Count = "journalctl --sync; journalctl -g ^Accepted -q | wc -l";
        var counts = await Task.WhenAll(servers.Select(server => server.ShellAsync(Count)));
        return Array.ConvertAll(counts, count => int.Parse(count, CultureInfo.InvariantCulture));
    }
}
