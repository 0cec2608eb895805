using System.CommandLine;
using Coreutil.Applets.Membership;
using Coreutil.Cluster.Join;
using Coreutil.Tests.Cluster;

namespace Coreutil.Tests.Applets.Membership;

// The options that setup and node share. They are only read.
public sealed class MemberOptionsTests
{
    private readonly SharedText _error = new();

    [Theory]
    [InlineData("--wait 1m", "--wait goes with --join")]
    [InlineData("--join n1 --wait soon", "takes a time")]
    [InlineData("--join n1 --wait=-1s", "takes a time")]
    [InlineData("--join n1,n2/path", "copy the whole line")]
    [InlineData("--private-ports-allow 10.0.0.1,10.0.0.5/8", "10.0.0.5/8 is neither")]
    [InlineData("--private-ports-allow ::ffff:10.0.0.1", "is neither")]
    [InlineData("--network 10.0.0.0/24", "is no public network")]
    [InlineData("--network 203.0.113.0/24,fd00::/8", "fd00::/8 is no public network")]
    [InlineData("--network lan", "is no public network")]
    [InlineData("--ingress-ports 80", "HTTP_PORT,HTTPS_PORT")]
    [InlineData("--acme-email a@b.org\nFLEET_FENCE=false", "takes no line break")]
    [InlineData("--acme-email o'neil@b.org", "takes no line break")]
    public void A_wrong_value_is_refused(string line, string reason)
    {
        Assert.Null(Read(line));
        Assert.Matches(reason, $"{_error}");
    }

    [Theory]
    [InlineData("--ingress", null, null)]
    [InlineData("--private-ports", true, null)]
    [InlineData("--private-ports=false", false, null)]
    [InlineData("--private-ports-allow 10.0.0.1,,fd00::/8", null, "10.0.0.1,fd00::/8")]
    [InlineData("--private-ports-allow ", null, "")]
    public void The_private_ports_change_only_as_far_as_they_are_given(string line, bool? isOn, string? allowed) =>
        Assert.Equal(new PortChoices(isOn, allowed), Read(line)!.Ports);

    [Theory]
    [InlineData("--private-ports", "")]
    [InlineData("--ingress --ingress-ports 81,444", "ingress=true ingress_ports=81,444")]
    [InlineData("--ingress=false", "ingress=false")]
    public void The_ingress_changes_only_as_far_as_it_is_given(string line, string options) =>
        Assert.Equal(options, string.Join(' ', Read(line)!.Ingress.Select(option => $"{option.Key}={option.Value}")));

    [Fact]
    public void A_join_gets_the_time_to_wait() => Assert.Equal(TimeSpan.FromMinutes(10), Read("--join n1,n2 --wait 10m")!.Join!.Patience);

    [Fact]
    public void An_IPv6_address_allows_no_neighbour()
    {
        var setting = Read("--private-ports-allow fd00::2")!.Ports.Over(present: null);

        Assert.Equal((true, false), (setting.Allows("fd00::2"), setting.Allows("fd00::3")));
    }

    private MemberChoices? Read(string line)
    {
        var options = new MemberOptions("setup");
        var command = new Command("setup") { options.Join, options.Wait, options.ClosePorts, options.AllowPorts, options.Network };
        options.Ingress.All.ToList().ForEach(command.Add);
        var context = TestNodes.Context(TextWriter.Null, _error);
        var withToken = context with { Environment = context.Environment.Add(JoinToken.Variable, new('a', 96)) };
        return options.TryRead(command.Parse(line.Split(' ')), withToken);
    }
}
