using Coreutil.Supervisor.Loading;

namespace Coreutil.Tests.Supervisor.Loading;

public sealed class ListenAddressTests
{
    [Theory]
    [InlineData("80", "[::]:80")]
    [InlineData("127.0.0.1:80", "127.0.0.1:80")]
    [InlineData("[::1]:80", "[::1]:80")]
    [InlineData("/run/x", "/run/x")]
    public void A_valid_address_is_parsed(string text, string address) => Assert.Equal(address, ListenAddress.Parse(text).Address?.ToString());

    [Theory]
    [InlineData("0", "Invalid argument")]
    [InlineData("65536", "Numerical result out of range")]
    [InlineData("1.2.3:80", "Invalid argument")]
    [InlineData("[::1]", "Invalid argument")]
    [InlineData("localhost:80", "Invalid argument")]
    [InlineData("@", "Invalid argument")]
    public void An_invalid_address_is_refused(string text, string fault) => Assert.Equal(fault, ListenAddress.Parse(text).Fault);

    [Theory]
    [InlineData('/', 107, null)]
    [InlineData('/', 108, "File name too long")]
    [InlineData('@', 107, null)]
    [InlineData('@', 108, "File name too long")]
    public void The_length_of_a_path_is_limited_as_in_the_kernel(char first, int length, string? fault) =>
        Assert.Equal(fault, ListenAddress.Parse(first + new string('a', length - 1)).Fault);
}
