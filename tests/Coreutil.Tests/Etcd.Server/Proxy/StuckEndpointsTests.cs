using System.Net;
using Coreutil.Etcd.Server.Proxy;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Etcd.Server.Proxy;

/// <summary>etcd(1), "Proxies". The member "a" has an open request.</summary>
public sealed class StuckEndpointsTests : IDisposable
{
    private static readonly string[] _all = ["http://a", "http://b"];
    private readonly SteppedTime _time = new();
    private readonly Members _members = new();
    private readonly HttpMessageInvoker _http;
    private readonly StuckEndpoints _stuck;
    private readonly IDisposable _request;
    private int _aborts;

    public StuckEndpointsTests()
    {
        _http = new(_members);
        _stuck = new(_http, _time, NullLogger.Instance);
        _request = _stuck.Enter("http://a", () => _aborts++);
    }

    public void Dispose()
    {
        _request.Dispose();
        _http.Dispose();
        _members.Dispose();
    }

    [Theory]
    [InlineData(null)]
    [InlineData(HttpStatusCode.ServiceUnavailable)]
    public async Task A_silent_or_unhealthy_member_loses_its_requests_and_comes_last_until_it_is_healthy(HttpStatusCode? status)
    {
        _members.Status["a"] = status;
        var check = CheckAsync();
        if (status is null)
        {
            _time.Advance(StuckEndpoints.Patience);
        }

        await check;
        Assert.Equal((1, "http://b"), (_aborts, _stuck.Rank(_all).First()));

        _members.Status["a"] = HttpStatusCode.OK;
        await CheckAsync();
        Assert.Equal((1, "http://a"), (_aborts, _stuck.Rank(_all).First()));
    }

    [Fact]
    public async Task The_requests_stay_while_no_member_is_healthy()
    {
        _members.Status["a"] = _members.Status["b"] = HttpStatusCode.ServiceUnavailable;

        await CheckAsync();

        Assert.Equal((0, "http://a"), (_aborts, _stuck.Rank(_all).First()));
    }

    [Fact]
    public async Task Only_a_member_that_was_used_since_the_last_check_is_asked()
    {
        _request.Dispose();

        await CheckAsync();
        await CheckAsync();

        Assert.Equal(["a"], _members.Asked);
    }

    private Task CheckAsync() => _stuck.CheckAsync(_all, TestContext.Current.CancellationToken).Soon();

    private sealed class Members : HttpMessageHandler
    {
        /// <summary>A member with null never answers.</summary>
        public Dictionary<string, HttpStatusCode?> Status { get; } = new() { ["a"] = HttpStatusCode.OK, ["b"] = HttpStatusCode.OK };

        public List<string> Asked { get; } = [];

        protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
        {
            Asked.Add(request.RequestUri!.Host);
            var status = Status[request.RequestUri.Host];
            await Task.Delay(status is null ? Timeout.Infinite : 0, cancellationToken);
            return new(status!.Value);
        }
    }
}
