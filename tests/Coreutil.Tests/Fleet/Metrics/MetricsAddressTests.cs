using Coreutil.Fleet.Settings;

namespace Coreutil.Tests.Fleet.Metrics;

// The forms of metrics_listen (fleetd(8)).
public sealed class MetricsAddressTests
{
    [Theory]
    [InlineData("10.0.0.1:9101", "10.0.0.1:9101")]
    [InlineData(" 10.0.0.1:9101\r", "10.0.0.1:9101")]
    [InlineData(":9101", "0.0.0.0:9101")]
    [InlineData("localhost:9101", "127.0.0.1:9101")]
    [InlineData("[fd00::1]:9101", "[fd00::1]:9101")]
    public void An_address_with_a_port_is_accepted(string text, string expected)
    {
        Assert.True(MetricsAddress.TryParse(text, out var endpoint, out _));
        Assert.Equal(expected, endpoint.ToString());
    }

    [Theory]
    [InlineData("", "write both")]
    [InlineData("9101", "write both")]
    [InlineData("10.0.0.1", "write both")]
    [InlineData("[::1]", "write both")]
    [InlineData("http://10.0.0.1:9101/metrics", "leave out the scheme and the path")]
    [InlineData("10.0.0.1:0", "from 1 to 65535")]
    [InlineData("10.0.0.1:65536", "from 1 to 65535")]
    [InlineData("10.0.0.1:9101 # Prometheus", "nothing may follow it")]
    [InlineData("n1:9101", "write an IP address")]
    [InlineData("10.1:9101", "write an IP address")]
    [InlineData("fd00::1:9101", "in brackets")]
    public void Other_text_is_refused_with_advice(string text, string advice)
    {
        Assert.False(MetricsAddress.TryParse(text, out _, out string? refusal));
        Assert.Contains(advice, refusal, StringComparison.Ordinal);
    }

    [Fact]
    public void A_refusal_names_the_variable()
    {
        var refused = Assert.Throws<FleetStartException>(
            () => FleetConfigReader.Read(null, "", name => name == "FLEET_METRICS_LISTEN" ? "n1" : null, new Dictionary<string, string>()));

        Assert.StartsWith("FLEET_METRICS_LISTEN: \"n1\" is not ADDRESS:PORT", refused.Message, StringComparison.Ordinal);
    }
}
