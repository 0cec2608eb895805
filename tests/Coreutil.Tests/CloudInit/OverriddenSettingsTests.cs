using System.Collections.Immutable;
using Coreutil.CloudInit;

namespace Coreutil.Tests.CloudInit;

// systemd.exec(5), "Environment", and the order of flags and variables in fleetd(8).
public sealed class OverriddenSettingsTests : IDisposable
{
    private const string Defaults = "/etc/default/fleet";
    private const string Early = "/etc/systemd/system/fleet.service.d/10-a.conf";
    private const string Late = "/usr/lib/systemd/system/fleet.service.d/30-a.conf";
    private const string Fleet = "coreos: {fleet: {metadata: 'a=5%', etcd_password: hunter2}}";

    private readonly string _root = Directory.CreateTempSubdirectory("image").FullName;

    public OverriddenSettingsTests()
    {
        Write("/usr/lib/systemd/system/fleet.service", $"[Service]\nEnvironmentFile=-{Defaults}\nExecStart=/usr/bin/coreutil fleetd");
        Write("/usr/lib/systemd/system/etcd.service", "[Service]\nEnvironmentFile=-/etc/default/etc?");
    }

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory]
    [InlineData(Defaults, "FLEET_METADATA=disk=ssd", "FLEET_METADATA in /etc/default/fleet overrides it")]
    [InlineData(Late, "[Service]\nEnvironment=FLEET_METADATA=", $"FLEET_METADATA in {Late} overrides it")]
    [InlineData(Late, "[Service]\nEnvironment=", $"the empty Environment= in {Late} removes it")]
    [InlineData(Early, "[Service]\nUnsetEnvironment=A FLEET_METADATA", $"UnsetEnvironment= in {Early} removes it")]
    [InlineData(Early, "[Service]\nExecStart=\nExecStart=/bin/fleetd -metadata=b=c", $"the flag --metadata in {Early} overrides it")]
    public async Task An_overridden_setting_is_named_with_its_cause_and_the_remedy(string path, string text, string cause)
    {
        Write(path, text);

        Assert.Equal(
            [$"unit fleet.service: warning: the setting metadata has no effect, because {cause}: remove that, and restart fleet.service"],
            await FindWarningsAsync(Fleet));
    }

    [Theory]
    [InlineData(Defaults, "FLEET_METADATA=\"a=5%\"\nFLEET_VERBOSITY=1")]
    [InlineData(Defaults, "FLEET_ETCD_PASSWORD=other")]
    [InlineData(Early, "[Service]\nEnvironment=FLEET_METADATA=b=c")]
    [InlineData(Late, "[Service]\nExecStart=\nExecStart=/bin/fleetd --metadata ${FLEET_METADATA}")]
    [InlineData(Late, "[Service]\nExecStart=\nExecStart=/bin/wrapper --metadata x fleetd")]
    public async Task A_setting_that_arrives_gets_no_warning(string path, string text)
    {
        Write(path, text);

        Assert.Empty(await FindWarningsAsync(Fleet));
    }

    [Theory]
    [InlineData("write_files: [{path: /etc/default/etcd, content: ETCD_NAME=b}]\ncoreos: {etcd: {name: a}}", "ETCD_NAME in /etc/default")]
    [InlineData("write_files: [{path: /etc/default/etcd, content: ETCD_CONFIG_FILE=/c}]\ncoreos: {etcd: {name: a}}", "put them into /c")]
    [InlineData("coreos: {etcd: {name: a}, units: [{name: etcd2.service, command: start}]}", "coreos.etcd has no effect")]
    [InlineData("coreos: {etcd: {name: a}, units: [{name: etcd.service, drop_ins: [{name: 20-cloudinit.conf, content: x}]}]}", "hides")]
    public async Task The_text_itself_can_override_a_setting(string text, string warning) =>
        Assert.Contains(warning, Assert.Single(await FindWarningsAsync(text)), StringComparison.Ordinal);

    private void Write(string path, string text)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(_root + path)!);
        File.WriteAllText(_root + path, text);
    }

    private async Task<string[]> FindWarningsAsync(string text)
    {
        var log = new List<string>();
        var setup = new MachineSetup(new RootedPath(_root), (_, _, _, _) => Task.FromResult(0), ["systemctl"], log.Add);
        var noAddresses = ImmutableSortedDictionary<string, string>.Empty;
        Assert.True(await setup.ApplyAsync(CloudConfigs.Read(text).Config, noAddresses, TestContext.Current.CancellationToken));
        return [.. log.Where(line => !line.EndsWith(": done", StringComparison.Ordinal))];
    }
}
