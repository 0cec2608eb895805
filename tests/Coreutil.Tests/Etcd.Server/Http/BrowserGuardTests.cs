using System.Net;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Settings;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Etcd.Server.Http;

/// <summary>DNS rebinding (CVE-2018-1099): the host name of a malicious page resolves to the loopback interface of the visitor.</summary>
public sealed class BrowserGuardTests
{
    [Theory]
    [InlineData("127.0.0.1", "localhost", true)]
    [InlineData("127.0.0.1", "LOCALHOST", true)]
    [InlineData("127.0.0.1", "127.0.0.1", true)]
    [InlineData("::1", "[::1]", true)]
    [InlineData("127.0.0.1", "", true)] // HTTP/1.0
    [InlineData("127.0.0.1", "advertised.example", true)]
    [InlineData("127.0.0.1", "listed.example", true)]
    [InlineData("127.0.0.1", "evil.example", false)]
    [InlineData("::1", "evil.example", false)]
    [InlineData("::ffff:127.0.0.2", "evil.example", false)]
    [InlineData("127.0.0.1", "etcd.localhost", true)]
    [InlineData("127.0.0.1", "localhost.", true)]
    [InlineData("127.0.0.1", "evil.example.", false)]
    [InlineData("127.0.0.1", "etcd", true)] // nobody can register a name without a domain
    [InlineData("10.0.0.1", "any.example", true)] // on other interfaces every name is allowed
    public void The_loopback_interface_accepts_only_names_of_its_machine(string address, string host, bool isAllowed)
    {
        var guard = new BrowserGuard(new EtcdConfig { AdvertiseClientUrls = [new("http://advertised.example:2379")], HostWhitelist = ["listed.example"] });
        var context = new DefaultHttpContext();
        context.Connection.LocalIpAddress = IPAddress.Parse(address);
        context.Request.Host = host.Length == 0 ? default : new HostString(host, 2379);

        Assert.Equal(isAllowed, guard.Refuse(context, isWrite: false) is null);
    }

    // A proxy on this machine may pass on any host name, and a page cannot write without an Origin.
    [Theory]
    [InlineData(null, true)]
    [InlineData("http://any.example", false)]
    public void Plain_etcd_judges_only_the_host_of_a_request_with_an_Origin(string? origin, bool isAllowed)
    {
        var context = new DefaultHttpContext
        {
            Connection = { LocalIpAddress = IPAddress.Loopback },
            Request = { Scheme = "http", Host = new("any.example"), Headers = { Origin = origin } },
        };

        Assert.Equal(isAllowed, new BrowserGuard(new()).Refuse(context, isWrite: true) is null);
    }
}
