using System.Net;
using Coreutil.CloudInit;

namespace Coreutil.Tests.CloudInit;

public sealed class MachineAddressesTests
{
    [Theory]
    [InlineData("203.0.113.9 10.0.0.5", "10.0.0.5 203.0.113.9")]
    [InlineData("10.0.0.5 192.168.0.5", "10.0.0.5 10.0.0.5")]
    [InlineData("203.0.113.9", "203.0.113.9 203.0.113.9")]
    [InlineData("172.32.0.1 172.31.0.1", "172.31.0.1 172.32.0.1")]
    [InlineData("2001:db8::1 10.0.0.5", "10.0.0.5 10.0.0.5")]
    public void An_address_is_chosen_by_its_kind(string addresses, string expected) =>
        Assert.Equal(expected, With(addresses).Insert("$private_ipv4 $public_ipv4").Text);

    [Fact]
    public void A_variable_beats_the_order_of_the_addresses()
    {
        var (text, used, _) = With("10.0.0.5 10.9.9.9", "COREOS_PRIVATE_IPV4=10.9.9.9").Insert("a=$private_ipv4:80");

        Assert.Equal("a=10.9.9.9:80", text);
        Assert.Equal(new("COREOS_PRIVATE_IPV4", "10.9.9.9"), Assert.Single(used));
    }

    // The private address may have changed since the last boot, so it is read from the network interfaces. The public address belongs to a router, and no
    // interface has it.
    [Fact]
    public void A_private_address_of_an_earlier_boot_is_not_used() => Assert.Equal(
        "10.0.0.5 203.0.113.9",
        With("10.0.0.5", "COREOS_PRIVATE_IPV4=10.0.0.4\nCOREOS_PUBLIC_IPV4=203.0.113.9").Insert("$private_ipv4 $public_ipv4").Text);

    [Fact]
    public void The_addresses_of_an_image_come_from_its_settings() =>
        Assert.Equal("10.0.0.4", new MachineAddresses(_ => "10.0.0.4", []).Insert("$private_ipv4").Text);

    [Fact]
    public void A_backslash_prevents_the_replacement_of_a_variable()
    {
        var (text, used, _) = With("10.0.0.5").Insert(@"\$private_ipv4 $private_ip");

        Assert.Equal("$private_ipv4 $private_ip", text);
        Assert.Empty(used);
    }

    // One unknown address must not prevent the installation of the administrator's keys.
    [Fact]
    public void An_unknown_address_is_reported_and_its_variable_stays_in_the_text()
    {
        var (text, _, findings) = With("10.0.0.5").Insert("a: $private_ipv4\nb: $public_ipv6");

        Assert.Equal("a: 10.0.0.5\nb: $public_ipv6", text);
        Assert.Equal("line 2: error: the address $public_ipv6 is not known; set COREOS_PUBLIC_IPV6 in /etc/environment (column 4)", Assert.Single(findings).ToString());
    }

    [Theory]
    [InlineData("# use $private_ipv6 or $public_ipv6", 0)]
    [InlineData("a: b # use $private_ipv6", 0)]
    [InlineData("a: \"b # $private_ipv6\"", 1)]
    [InlineData("  Server #1 has $private_ipv6", 1)]
    [InlineData("# $private_ipv6\na: $private_ipv6\nb: $private_ipv6", 1)]
    public void An_unknown_address_in_a_comment_is_no_error(string text, int errors) =>
        Assert.Equal(errors, With("10.0.0.5").Insert(text).Findings.Length);

    [Fact]
    public void A_command_of_the_shell_is_not_taken_for_an_address()
    {
        var (text, _, findings) = With("10.0.0.5", "COREOS_PUBLIC_IPV4=$(hostname -i)").Insert("$public_ipv4");

        Assert.Equal("$public_ipv4", text);
        Assert.Contains("COREOS_PUBLIC_IPV4 is \"$(hostname -i)\"", Assert.Single(findings).Message, StringComparison.Ordinal);
    }

    private static MachineAddresses With(string addresses, string variables = "") =>
        new(name => VariableLines.Get(variables, name), [.. addresses.Split(' ').Select(IPAddress.Parse)]);
}
