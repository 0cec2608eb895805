using System.Net;
using Coreutil.Cluster.Join;

namespace Coreutil.Tests.Cluster.Join;

public sealed class JoinTokenTests
{
    private static readonly JoinToken _token = new(new('a', 64), new('1', 32));

    [Fact]
    public void A_token_can_be_parsed_from_its_text() => Assert.Equal(_token, JoinToken.Parse($" {_token.ToString().ToUpperInvariant()}\n"));

    [Theory]
    [InlineData("")]
    [InlineData("abc")]
    [InlineData("aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa1111111111111111111111111111111")] // the last digit is missing
    [InlineData("zaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa11111111111111111111111111111111")]
    public void An_incomplete_token_is_invalid(string text) => Assert.Null(JoinToken.Parse(text));

    [Theory]
    [InlineData("10.0.0.1:3002", "10.0.0.1", 3002)]
    [InlineData("10.0.0.1", "10.0.0.1", 2381)]
    [InlineData("[fd00::1]:3002", "fd00::1", 3002)]
    [InlineData("one.example", "one.example", 2381)]
    public void The_port_may_be_left_out(string text, string host, int port) => Assert.Equal(new JoinTarget(host, port, _token), JoinTarget.Parse(text, _token.ToString()));

    [Theory]
    [InlineData("")]
    [InlineData("10.0.0.1:x")]
    [InlineData("https://10.0.0.1")]
    [InlineData("10.0.0.1/path")]
    public void An_invalid_address_is_refused(string text) => Assert.Null(JoinTarget.Parse(text, _token.ToString()));

    [Fact]
    public void A_machine_finds_its_own_address_on_the_route_to_the_member() =>
        Assert.Equal(IPAddress.Loopback, new JoinTarget("127.0.0.1", 1, _token).FindOwnAddress());
}
