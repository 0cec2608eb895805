using Coreutil.FunctionalTests.Backups;
using Coreutil.FunctionalTests.Units;
using Coreutil.FunctionalTests.Upgrades;

namespace Coreutil.FunctionalTests.Failover;

/// <summary>The laptop of a <see cref="FailoverSite"/>. Its user ann has the release, fleetctl and a tunnel, and no checkout.</summary>
internal sealed class SiteLaptop(NspawnHost host)
{
    public const string UnpackRecipes = "tar -xzf out/release/*-x64.tar.gz --strip-components 4 usr/share/doc/coreutil/examples";

    private const string Authorities = "/etc/ssl/certs/ca-certificates.crt";

    public static async Task BootAsync(HostNetwork network)
    {
        var host = await network.BootAsync(7, "laptop", $"{await Published.Release}:/release", $"{Published.Binary}:/usr/bin/fleetctl");
        await host.ShellAsync($"""
            set -e
            for n in 1 2 3 4 5 6; do echo 10.0.0.$n n$n; done >>/etc/hosts
            echo {FailoverSite.Address} feeds.example.com >>/etc/hosts
            useradd -m ann
            cd ~ann
            mkdir -p .ssh .fleetctl out/release /etc/ssl/certs
            cp /release/*-x64.tar.gz out/release
            ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519
            # The default exchange of keys costs a tenth of a second for each login.
            echo KexAlgorithms curve25519-sha256 >.ssh/config
            touch .fleetctl/known_hosts
            chown -R ann .
            """);
    }

    /// <summary>Sets the tunnel to these members, and trusts the authorities of the first one.</summary>
    public async Task ConnectAsync(NspawnHost[] members)
    {
        string key = await host.ShellAsync("cat ~ann/.ssh/id_ed25519.pub");
        string[] names = await Task.WhenAll(members.Select(async member => (await member.ShellAsync($"""
            set -e
            mkdir -p /root/.ssh
            echo '{key}' >/root/.ssh/authorized_keys
            systemctl --quiet enable --now ssh
            sync --file-system /root
            cat /etc/hostname
            """)).Trim()));
        File.Copy(members[0].Inside(Authorities), host.Inside(Authorities), overwrite: true);
        await host.ShellAsync($"""
            ssh-keyscan {string.Join(' ', names)} >~ann/.fleetctl/known_hosts
            echo export FLEETCTL_TUNNEL=root@{string.Join(',', names)} >>~ann/.profile
            """);
    }

    /// <summary>Replaces the recipes by those of a release. It needs the history of git.</summary>
    public async Task TakeRecipesOfAsync(string version)
    {
        string commit = File.ReadAllText($"{Published.Root}/tests/releases/{version}/commit").Trim();
        await Published.ShellAsync($"git -C {Published.Root} archive {commit} examples >{host.Inside("/home/ann/examples.tar")}");
        await TypeAsync("rm -rf examples; tar -xf examples.tar");
    }

    /// <summary>Gives the user the fleetctl and the recipes of 0.7.0.</summary>
    public async Task TakeReleaseAsync()
    {
        File.Copy(EarlierRelease.Program, host.Inside("/usr/local/bin/fleetctl"));
        await TakeRecipesOfAsync("0.7.0");
    }

    /// <inheritdoc cref="BackupSite.TypeAsync"/>
    public Task<string> TypeAsync(string commands) =>
        host.TypeAsync($"runuser -l ann -s /bin/bash -c \"set -e; $(cat <<'TYPED'\n{commands}\nTYPED\n)\" </dev/null");

    public async Task FailsAsync(string command, string expected) =>
        Assert.Contains(expected, await TypeAsync($"! {command}"), StringComparison.Ordinal);
}
