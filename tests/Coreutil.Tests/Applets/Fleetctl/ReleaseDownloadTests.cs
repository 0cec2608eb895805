using System.Collections.Immutable;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Net;
using Coreutil.Fleetctl.Setup;
using Coreutil.Tests.Fleet.Fetching;

namespace Coreutil.Tests.Applets.Fleetctl;

public sealed class ReleaseDownloadTests : IDisposable
{
    private const string Name = "SHA256SUMS";

    private readonly FetchBench _server = new();

    public void Dispose() => _server.Dispose();

    [Fact]
    public async Task The_login_follows_a_redirect_within_its_server_and_no_other()
    {
        using var other = new FetchBench();
        _server.Redirect("moved", other.Serve("blob", "sums").Url.AbsoluteUri, "");

        byte[] read = await ReadAsync(_server.Redirect(Name, "/moved", "").Url);

        Assert.Equal("sums"u8.ToArray(), read);
        Assert.Contains($"/{Name} Authorization: Basic YW5uOnBAdw==", _server.Headers);
        Assert.Contains("/moved Authorization: Basic YW5uOnBAdw==", _server.Headers);
        Assert.DoesNotContain(other.Headers, header => header.Contains("Authorization", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("HTTP/1.1 404 Not Found\r\n\r\n", 0, "with the status 404")]
    [InlineData("HTTP/1.1 200 OK\r\nContent-Length: 65537\r\n\r\n", 0, "has more than 65536 bytes")]
    [InlineData("HTTP/1.1 200 OK\r\n\r\n", ReleaseSource.LargestText + 1, "has more than 65536 bytes")]
    [InlineData("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n", 3, "cannot read")]
    public async Task A_bad_answer_is_reported_without_the_login(string head, int bytes, string cause)
    {
        var url = _server.Answer(Name, [], client => FetchBench.SendAsync(client, head + new string('x', bytes))).Url;

        var failure = await Assert.ThrowsAsync<ReleaseException>(() => ReadAsync(url));

        Assert.Contains(url.AbsoluteUri, failure.Message, StringComparison.Ordinal);
        Assert.Contains(cause, failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_silent_server_ends_the_download()
    {
        var reading = ReadAsync(_server.Answer(Name, [], FetchBench.UntilClosedAsync).Url);

        await _server.Time.PassAsync(WebFile.Patience);

        var failure = await Assert.ThrowsAsync<ReleaseException>(() => reading);
        Assert.Contains("has sent nothing for a minute", failure.Message, StringComparison.Ordinal);
    }

    private async Task<byte[]> ReadAsync(Uri file)
    {
        var context = new AppletContext
        {
            Out = TextWriter.Null,
            Error = TextWriter.Null,
            In = TextReader.Null,
            InvokedAs = "fleetctl",
            ExecutablePath = "fleetctl",
            Environment = ImmutableDictionary<string, string>.Empty,
            Time = _server.Time,
        };
        using var source = new ReleaseSource($"http://ann:p%40w@{file.Authority}", context);
        return await source.ReadAsync(Name, TestContext.Current.CancellationToken).Soon();
    }
}
