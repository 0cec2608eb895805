using Coreutil.Fleet.Fetching;

namespace Coreutil.Tests.Fleet.Fetching;

// docs/reference/fetch.md, the option login=.
public sealed class FetchLoginTests : IDisposable
{
    private readonly FetchBench _bench = new() { Secret = "hunter2" };

    public void Dispose() => _bench.Dispose();

    [Theory]
    [InlineData("me:pä:ss\n", "Authorization: Basic bWU6cMOkOnNz")]
    [InlineData("\uFEFFabc \r\n", "Authorization: Bearer abc")]
    [InlineData("token abc", "Authorization: token abc")]
    [InlineData("PRIVATE-TOKEN: abc", "PRIVATE-TOKEN: abc")]
    [InlineData("abc\nAccept: application/octet-stream\n", "Accept: application/octet-stream")]
    [InlineData("Accept: */*\r\nX-Key: abc\r\n", "X-Key: abc")]
    [InlineData("me:pw \r\n", "Authorization: Basic bWU6cHcg")]
    public async Task A_secret_is_a_password_a_token_or_headers(string secret, string header)
    {
        _bench.Secret = secret;

        await _bench.ProvideAsync(_bench.Serve("app", "x") with { Login = "key" });

        Assert.Contains($"/app {header}", _bench.Headers);
    }

    [Theory]
    [InlineData(null, "is not set")]
    [InlineData("\n", "is not USER:PASSWORD")]
    [InlineData("me\nhunter2", "is not USER:PASSWORD")]
    [InlineData("hunter2\0", "is not USER:PASSWORD")]
    [InlineData("Content-Type: hunter2", "is not USER:PASSWORD")]
    [InlineData("hunter2", "status 401")]
    public async Task A_wrong_login_is_reported_without_its_value_and_the_next_try_takes_the_new_one(string? secret, string cause)
    {
        _bench.Secret = secret;
        var refusing = _bench.Answer("app", "x"u8.ToArray(), client => FetchBench.SendAsync(client, "HTTP/1.1 401 hunter2\r\n\r\n"));

        var failure = await _bench.FailAsync(refusing with { Login = "key" });
        _bench.Secret = "new";
        await _bench.ProvideAsync(_bench.Serve("app", "x") with { Login = "key" });

        Assert.Matches($"{cause}.*fleetctl secret set key", failure.Message);
        Assert.DoesNotContain("hunter2", failure.ToString(), StringComparison.Ordinal);
        Assert.True(failure is { IsFinal: true, IsWrongLogin: true });
        Assert.Contains("/app Authorization: Bearer new", _bench.Headers);
    }

    [Theory]
    [InlineData("Authorization: hunter2", true)]
    [InlineData("X-Key: hunter2", true)]
    [InlineData("X-Key: hunter2", false)]
    public async Task A_login_ends_at_the_first_redirect_to_another_host_or_port(string header, bool isOtherHost)
    {
        using var other = new FetchBench();
        _bench.Secret = header;
        string back = _bench.Serve("back", "x").Url.AbsoluteUri;
        var away = isOtherHost
            ? new UriBuilder(_bench.Redirect("away", back, "x").Url) { Host = "localhost" }.Uri
            : other.Redirect("away", back, "x").Url;
        _bench.Redirect("second", away.AbsoluteUri, "x");

        await _bench.ProvideAsync(_bench.Redirect("first", "/second", "x") with { Login = "key" });

        var revealing = _bench.Headers.Concat(other.Headers).Where(line => line.Contains("hunter2", StringComparison.Ordinal));
        Assert.Equal([$"/first {header}", $"/second {header}"], revealing);
    }

    [Fact]
    public async Task Cached_files_need_no_login()
    {
        var item = _bench.Serve("app", "x");
        string tree = await _bench.ProvideAsync(item);
        _bench.Secret = null;

        Assert.Equal(tree, await _bench.ProvideAsync(item with { Login = "key" }));
    }

    [Fact]
    public async Task A_refusal_after_a_redirect_says_that_the_other_server_got_no_login()
    {
        using var other = new FetchBench();
        var refusing = other.Answer("app", [], client => FetchBench.SendAsync(client, "HTTP/1.1 403 No\r\n\r\n"));

        var failure = await _bench.FailAsync(_bench.Redirect("app", refusing.Url.AbsoluteUri, "x") with { Login = "key" });

        Assert.Contains("another server, which gets no login", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_login_that_a_member_refuses_at_present_is_tried_again()
    {
        var item = _bench.Serve("app", "x") with { Login = "key" };

        var failure = await Assert.ThrowsAsync<FetchException>(
            () => Login.ReadAsync(item, (_, _) => throw new InvalidDataException("refused"), TestContext.Current.CancellationToken));

        Assert.False(failure.IsFinal);
    }
}
