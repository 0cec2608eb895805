using System.Text;
using Coreutil.CloudInit;
using Coreutil.Tests.Fleet.Fetching;

namespace Coreutil.Tests.CloudInit;

public sealed class UserDataDownloadTests : IDisposable
{
    private readonly FetchBench _server = new();

    public void Dispose() => _server.Dispose();

    [Fact]
    public async Task A_redirect_is_followed_with_the_escapes_of_its_signature()
    {
        _server.Serve("data?sign=%7E", "#cloud-config");

        var data = await ReadAsync(_server.Redirect("latest", "/data?sign=%7E", "").Url.AbsoluteUri);

        Assert.Equal("#cloud-config", Encoding.UTF8.GetString(data.Content.Span));
    }

    [Theory]
    [InlineData("HTTP/1.1 404 Not Found\r\n\r\n", "404")]
    [InlineData("HTTP/1.1 302 Found\r\nLocation: file:///data\r\n\r\n", "302")]
    [InlineData("HTTP/1.1 200 OK\r\nContent-Length: 9000000000\r\n\r\n", "/data is larger than the limit")]
    public async Task An_answer_that_no_attempt_would_change_ends_the_download(string answer, string cause)
    {
        var url = _server.Answer("data", [], client => FetchBench.SendAsync(client, answer)).Url;

        var failure = await Assert.ThrowsAsync<CloudInitException>(() => ReadAsync(url.AbsoluteUri));

        Assert.Contains(cause, failure.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("file:///data")]
    [InlineData("data")]
    public async Task A_URL_needs_http_or_https(string url)
    {
        var failure = await Assert.ThrowsAsync<CloudInitException>(() => ReadAsync(url));

        Assert.Contains("takes a URL with http or https", failure.Message, StringComparison.Ordinal);
    }

    private Task<MachineData> ReadAsync(string url) =>
        new UserDataSource.Download(url).ReadAsync(_server.Time, TextWriter.Null, TestContext.Current.CancellationToken).Soon();
}
