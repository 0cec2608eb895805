using System.Net;
using Coreutil.Cluster.Setup;

namespace Coreutil.Tests.Cluster.Setup;

// --etcd-for-containers in setup(8).
public sealed class ContainerAccessTests
{
    [Theory]
    [InlineData("172.17.0.1", false, "takes names of bridges")]
    [InlineData("docker0\nA=b", false, "takes names of bridges")]
    [InlineData("*", false, "takes names of bridges")]
    [InlineData("false", false, "'' to switch it off")]
    [InlineData("docker0", true, "is for the built-in etcd")]
    [InlineData("docker0,l*", false, "lo has the address of this machine")]
    [InlineData("docker0,*", false, "takes names of bridges")]
    [InlineData("docker0,", false, "takes names of bridges")]
    [InlineData("sixteen-letters0", false, "takes names of bridges")]
    public void A_value_that_does_not_fit_is_refused(string given, bool hasExternalEtcd, string reason)
    {
        var refusal = Assert.Throws<SetupException>(() => ContainerAccess.Check(given, IPAddress.Loopback, hasExternalEtcd));

        Assert.Contains(reason, refusal.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(null, true)]
    [InlineData("", true)]
    [InlineData("docker0,br-*", false)]
    public void The_bridges_of_containers_and_the_value_for_off_are_taken(string? given, bool hasExternalEtcd) =>
        Assert.Null(Record.Exception(() => ContainerAccess.Check(given, IPAddress.Loopback, hasExternalEtcd)));

    [Fact]
    public void A_bridge_with_another_address_than_the_machine_is_taken() =>
        Assert.Null(Record.Exception(() => ContainerAccess.Check("lo", IPAddress.Parse("127.0.0.2"), hasExternalEtcd: false)));

    [Theory]
    [InlineData("", "^$")]
    [InlineData("no-such-bridge", "^note: .*can read all keys.*\nnote: no bridge")]
    public async Task Each_run_warns_while_the_setting_is_on(string names, string warnings)
    {
        var (file, told) = (Path.GetTempFileName(), new SharedText());
        await File.WriteAllTextAsync(file, $"ETCD_LISTEN_BRIDGES={names}\n", TestContext.Current.CancellationToken);

        await ContainerAccess.ReportAsync(file, told.WriteLine, TestContext.Current.CancellationToken);

        File.Delete(file);
        Assert.Matches(warnings, $"{told}");
    }
}
