using Coreutil.CloudInit;

namespace Coreutil.Tests.CloudInit;

public sealed class DaemonUnitsTests
{
    [Theory]
    [InlineData("{name: etcd2.service, command: start}, {name: etcd.service, mask: true}", "new")]
    [InlineData("{name: etcd2.service, enable: true}", "new")]
    [InlineData("{name: etcd2.service, command: stop}, {name: etcd.service, command: start}", "old")]
    [InlineData("{name: etcd2.service, command: start, content: own}", "old")]
    public void The_unit_of_etcd_gets_the_settings_of_the_version_that_runs(string units, string name)
    {
        var (config, _) = CloudConfigs.Read($"coreos:\n  etcd:\n    name: old\n  etcd2:\n    name: new\n  units: [{units}]\n");

        var entries = DaemonUnits.WithOneEtcd(config.Units).Where(unit => unit.Name == "etcd.service").ToArray();

        Assert.Equal($"[Service]\nEnvironment=\"ETCD_NAME={name}\"\n", Assert.Single(entries.SelectMany(unit => unit.DropIns)).Content);
        Assert.DoesNotContain(entries, unit => unit.IsMasked);
    }
}
