using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Installations;

/// <summary>docs/guides/flatcar.md: Ignition applies the files of examples/butane to a Debian with a read-only /usr.</summary>
public sealed class ButaneTests
{
    private const string Ignition = "/usr/lib/dracut/modules.d/30ignition/ignition";

    /// <summary>Debian has no Butane. Of its translations, these files need only that of the version and of <c>inline</c>.</summary>
    private const string Translate = """
        import json, sys, urllib.parse, yaml
        config = yaml.safe_load(sys.stdin)
        del config["variant"], config["version"]
        for contents in (file["contents"] for file in config["storage"]["files"]):
            if "inline" in contents:
                contents["source"] = "data:," + urllib.parse.quote(contents.pop("inline"))
        json.dump({"ignition": {"version": "3.3.0"}, **config}, sys.stdout)
        """;

    [Theory]
    [InlineData("flatcar.bu", "/usr/bin")]
    [InlineData("fedora-coreos.bu", "/opt/bin")]
    public async Task The_first_boot_begins_a_cluster(string file, string links)
    {
        Assert.SkipUnless(File.Exists(Ignition), "ignition is not installed");
        await using var network = await HostNetwork.StartAsync();
        string config = network.Directory["config.ign"];
        await Published.ShellAsync($"""
            sum=$(sha256sum <{Published.Binary} | cut -c-64)
            sed "s#https://releases.example.com/.*#http://127.0.0.1/coreutil#; s/sha256-0*/sha256-$sum/" examples/butane/{file} |
              /usr/bin/python3 -c '{Translate}' >{config}
            ignition-validate {config}
            """);
        var host = await network.BootAsync(
            1, binds: [$"{Ignition}:/ignition-apply", $"{config}:/config.ign", $"{Published.Binary}:/var/www/html/coreutil"]);

        // Ignition enables units by presets, which systemd applies at the first boot.
        await host.ShellAsync($"""
            set -e; systemctl start nginx
            container=nspawn /ignition-apply /config.ign
            systemctl preset first-machine systemd-sysext
            {Ways.ProtectUsr}
            """);
        await host.RestartAsync();

        await host.UntilAsync("[ -e /var/lib/first-machine.done ] || { journalctl -u first-machine; false; }");
        Assert.Equal("10.0.0.1\n", await host.ShellAsync($"{links}/fleetctl list-machines --no-legend --fields ip"));
        Assert.Equal("1\n", await host.ShellAsync($"{links}/etcdctl set /a 1"));
    }
}
