using System.Text;
using Coreutil.CloudInit;

namespace Coreutil.Tests.CloudInit;

public sealed class CloudConfigReaderTests
{
    [Fact]
    public void The_settings_of_etcd_become_variables_of_its_service()
    {
        var (config, findings) = CloudConfigs.Read("""
            coreos:
              etcd:
                name: node001
                discovery: http://disco.example.com/foobar
                peer-bind-addr: 127.0.0.1:7002
              fleet:
                metadata: say="hello",path=C:\x
            """);

        // fleetd warns about the quotes, which must reach it all the same.
        Assert.True(Assert.Single(findings) is { IsError: false, Line: 7 });
        Assert.Equal(["etcd.service", "fleet.service"], config.Units.Select(unit => unit.Name));
        Assert.All(config.Units, unit => Assert.True(unit.IsRuntime));
        Assert.Equal(
            ("20-cloudinit.conf", """
            [Service]
            Environment="ETCD_DISCOVERY=http://disco.example.com/foobar"
            Environment="ETCD_NAME=node001"
            Environment="ETCD_PEER_BIND_ADDR=127.0.0.1:7002"

            """),
            Assert.Single(config.Units[0].DropIns));
        Assert.Contains("""Environment="FLEET_METADATA=say=\"hello\",path=C:\\x" """.TrimEnd(), Assert.Single(config.Units[1].DropIns).Content, StringComparison.Ordinal);
    }

    // Every user of the machine can read the settings of a unit.
    [Fact]
    public void The_password_of_a_service_is_in_a_file_for_root()
    {
        var config = ReadSoundly("coreos: {fleet: {etcd-username: u, etcd-password: 'a\"b'}}\nwrite_files: [{path: /x}]");

        Assert.Equal(
            "[Service]\nEnvironment=\"FLEET_ETCD_USERNAME=u\"\nEnvironmentFile=/var/lib/coreos-cloudinit/fleet.service.environment\n",
            Assert.Single(Assert.Single(config.Units).DropIns).Content);
        Assert.Equal(["/x", "/var/lib/coreos-cloudinit/fleet.service.environment"], config.Files.Select(file => file.Path));
        Assert.Equal("FLEET_ETCD_PASSWORD=\"a\\\"b\"\n", Encoding.UTF8.GetString(config.Files[1].Content.AsSpan()));
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, config.Files[1].Mode);
    }

    [Theory]
    [InlineData("/var/lib//etcd2/%H/", "etcd2/%H", 0)]
    [InlineData("/var/lib/etcd/own", null, 0)]
    [InlineData("/var/lib/", null, 1)]
    [InlineData("/var/lib/my docker", null, 1)]
    [InlineData("/var/lib/a:b", null, 1)]
    [InlineData("/var/lib/../a", null, 1)]
    public void Only_a_plain_data_directory_is_given_to_the_user_of_etcd(string path, string? given, int warnings)
    {
        var (config, findings) = CloudConfigs.Read($"coreos: {{etcd2: {{data-dir: '{path}'}}}}");

        Assert.Equal((given, warnings), (config.Units[0].DropIns[0].Content.Split("StateDirectory=").ElementAtOrDefault(1)?.Trim(), findings.Length));
    }

    // The settings of a service are in place before a unit of the file is started.
    [Fact]
    public void Units_come_after_the_settings_of_services()
    {
        var config = ReadSoundly("""
            coreos:
              units:
                - name: etcd.service
                  command: start
                - name: x.service
                  enable: yes
                  runtime: on
                  content: |
                    [Service]
                  drop-ins:
                    - name: 10-a.conf
                      content: a
              etcd2:
                name: n
            """);

        Assert.Equal(["etcd2.service", "etcd.service", "x.service"], config.Units.Select(unit => unit.Name));
        Assert.Equal("start", config.Units[1].Command);
        Assert.True(config.Units[2] is { IsEnabled: true, IsRuntime: true, IsMasked: false, Content: "[Service]\n" });
        Assert.Equal(("10-a.conf", "a"), Assert.Single(config.Units[2].DropIns));
    }

    [Theory]
    [InlineData("off", "stop", true)]
    [InlineData("reboot", "restart", false)]
    public void The_reboot_strategy_starts_or_masks_locksmithd(string strategy, string command, bool isMasked)
    {
        var config = ReadSoundly($"coreos:\n  update:\n    reboot-strategy: {strategy}\n    group: beta");

        Assert.Equal("GROUP=beta REBOOT_STRATEGY=" + strategy, string.Join(' ', config.Updates.Select(pair => $"{pair.Key}={pair.Value}")));
        Assert.Equal(["locksmithd.service", "update-engine.service"], config.Units.Select(unit => unit.Name));
        Assert.True(config.Units[0].IsOptional && config.Units[0].IsMasked == isMasked && config.Units[0].Command == command);
    }

    [Theory]
    [InlineData("content: aGVsbG8=, encoding: base64")]
    [InlineData("content: H4sIAAAAAAACA8tIzcnJBwCGphA2BQAAAA==, encoding: gz+b64")]
    [InlineData("content: !!binary aGVsbG8=")]
    [InlineData("content: !!binary H4sIAAAAAAACA8tIzcnJBwCGphA2BQAAAA==, encoding: gzip")]
    [InlineData("content: hello")]
    public void The_content_of_a_file_is_decoded(string fields)
    {
        var file = Assert.Single(ReadSoundly($"write_files: [{{path: /x, permissions: 0750, owner: 'a:b', {fields}}}]").Files);

        Assert.Equal("hello", Encoding.UTF8.GetString(file.Content.AsSpan()));
        Assert.Equal(("/x", FileOwner.Parse("a:b"), "750"), (file.Path, file.Owner, Convert.ToString((int)file.Mode, 8)));
    }

    [Fact]
    public void A_user_is_made_with_the_options_of_useradd()
    {
        var user = Assert.Single(ReadSoundly(
            "users: [{name: ann, passwd: $6$x, gecos: Ann Other, groups: [a, b], system: true, "
            + "no-create-home: true, ssh-authorized-keys: [" + KeyLinesTests.Key + "]}]").Users);

        Assert.Equal(["--no-create-home", "--comment", "Ann Other", "--groups", "a,b", "--system"], user.Options);
        Assert.Equal(("ann", "$6$x", KeyLinesTests.Key), (user.Name, user.PasswordHash, Assert.Single(user.AuthorizedKeys)));
    }

    [Theory]
    [InlineData("hostnme: x", "line 1: warning: unrecognized key \"hostnme\", did you mean \"hostname\"? (column 1)")]
    [InlineData("coreos: {units: [{name: a.service, command: strat}]}", "line 1: error: invalid value \"strat\" for \"command\": use start, stop, restart, reload, try-restart, reload-or-restart, reload-or-try-restart (column 45)")]
    [InlineData("coreos: {units: {name: a}}", "line 1: warning: incorrect type for \"units\" (want a list) (column 17)")]
    [InlineData("coreos: {units: [{name: ../a}]}", "line 1: error: \"../a\" is no name of a unit (column 18)")]
    [InlineData("coreos: {etcd: {name: \"a\\nb\"}}", "line 1: error: \"name\" has several lines (column 23)")]
    [InlineData("write_files: [{path: /x, permissions: rw}]", "line 1: error: permissions \"rw\" are no octal number such as \"0644\" (column 15)")]
    [InlineData("write_files: [{path: /x, encoding: zip}]", "line 1: error: the content of /x cannot be decoded as \"zip\": use base64, gzip or gzip+base64 (column 15)")]
    [InlineData("users: [{name: -x}]", "line 1: error: \"-x\" is no name of a user (column 9)")]
    public void A_finding_names_the_place_and_the_remedy(string text, string remark) =>
        Assert.Equal(remark, Assert.Single(CloudConfigs.Read(text).Findings).ToString());

    // A wrong line must not lock the administrator out of the machine.
    [Fact]
    public void Parts_with_errors_are_left_out_and_the_others_stay()
    {
        var (config, findings) = CloudConfigs.Read($"""
            ssh_authorized_keys: [{KeyLinesTests.Key}]
            write_files:
              - path: /bad
                permissions: none
              - path: /good
            """);

        Assert.True(Assert.Single(findings).IsError);
        Assert.Equal((KeyLinesTests.Key, "/good"), (Assert.Single(config.AuthorizedKeys), Assert.Single(config.Files).Path));
    }

    [Fact]
    public void A_text_that_is_no_YAML_is_an_error_with_its_place()
    {
        var (config, findings) = CloudConfigs.Read("hostname: a\n  b: [");

        Assert.Equal("", config.Hostname);
        Assert.True(Assert.Single(findings) is { IsError: true, Line: 2 });
    }

    [Theory]
    [InlineData("? &a [*a]\n: 1", 1)]
    [InlineData("hostname: [a\nb: {", 1)]
    [InlineData("- ", 100_000)]
    public void A_hostile_text_is_an_error(string text, int times) =>
        Assert.True(Assert.Single(CloudConfigs.Read(string.Concat(Enumerable.Repeat(text, times))).Findings).IsError);

    private static CloudConfig ReadSoundly(string text)
    {
        var (config, findings) = CloudConfigs.Read(text);
        Assert.Empty(findings);
        return config;
    }
}
