using System.Diagnostics;
using System.Net;
using Coreutil.Fleet.Fetching;

namespace Coreutil.Tests.Fleet.Fetching;

// curl(1), NO_PROXY.
public sealed class DownloadProxyTests
{
    public static TheoryData<string, string, bool> Cases { get; } = new()
    {
        { "*", "a.test", true },
        { "b.test,*", "a.test", false },
        { "*.corp.test", "a.corp.test", false },
        { "corp.test", "a.b.corp.test", true },
        { "corp.test", "mycorp.test", false },
        { ".corp.test", "corp.test", true },
        { "CORP.test.", "a.corp.test", true },
        { "corp.test", "corp.test.:8080", true },
        { "corp.test:8080", "corp.test:8080", false },
        { " a.test ,, b.test", "b.test", true },
        { ".", "a.test", false },
        { "192.0.2.7", "192.0.2.7", true },
        { "2.7", "192.0.2.7", false },
        { "192.0.0.0/8", "192.0.2.7", true },
        { "192.0.2.1/29", "192.0.2.7", true },
        { "192.0.2.0/29", "192.0.2.8", false },
        { "192.0.2.7/33", "192.0.2.7", false },
        { "2001:db8::1", "[2001:db8::1]", true },
        { "2001:db8:1::/48,192.0.2.0/24", "[2001:db8::1]", false },
    };

    [Theory]
    [MemberData(nameof(Cases))]
    public void A_listed_server_is_asked_directly(string list, string server, bool isDirect) =>
        Assert.Equal(isDirect, IsDirect(server, lower: list, upper: null));

    /// <summary>curl's manual promises networks, but curl 7.88 compares IPv6 addresses only as text.</summary>
    [Fact]
    public void A_network_may_be_one_of_IPv6() => Assert.True(IsDirect("[2001:db8::1]", lower: "2001:db8::/48", upper: null));

    [Theory]
    [InlineData(null, true)]
    [InlineData("", true)]
    [InlineData("b.test", false)]
    public void The_variable_in_capitals_counts_only_without_the_other(string? lower, bool isDirect) =>
        Assert.Equal(isDirect, IsDirect("a.test", lower, upper: "a.test"));

    [Theory]
    [MemberData(nameof(Cases))]
    [SystemTest]
    public async Task Curl_decides_alike(string list, string server, bool isDirect)
    {
        Assert.SkipUnless(File.Exists("/usr/bin/curl"), "curl is not installed");
        using var direct = new FetchBench();
        using var proxy = new FetchBench();

        // --connect-to keeps a direct request on loopback.
        string[] arguments = ["-q", "-sg", "--connect-to", $"::{direct.Serve("", "").Url.Authority}", $"http://{server}/"];
        var start = new ProcessStartInfo("/usr/bin/curl", arguments);
        start.Environment.Clear();
        start.Environment["http_proxy"] = proxy.Serve("", "").Url.AbsoluteUri;
        start.Environment["no_proxy"] = list;
        using var curl = Process.Start(start)!;
        await curl.WaitForExitAsync().Soon();

        Assert.Equal((isDirect, !isDirect), (!direct.Requests.IsEmpty, !proxy.Requests.IsEmpty));
    }

    [Theory]
    [InlineData("127.0.0.1", "")]
    [InlineData("localhost", "")]
    [InlineData("192.0.2.7", "a.test 192.0.2.7")]
    public void Loopback_and_an_address_among_names_need_no_proxy(string server, string list) =>
        Assert.True(IsDirect(server, lower: list, upper: null));

    private static bool IsDirect(string server, string? lower, string? upper)
    {
        var variables = new Dictionary<string, string?> { ["no_proxy"] = lower, ["NO_PROXY"] = upper };
        return new DownloadProxy(new WebProxy("http://proxy.test"), name => variables[name]).IsBypassed(new($"http://{server}/"));
    }
}
