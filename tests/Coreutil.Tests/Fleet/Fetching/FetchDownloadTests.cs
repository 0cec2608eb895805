using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Coreutil.Core.Net;
using Coreutil.Fleet.Fetching;
using static Coreutil.Tests.Fleet.Fetching.FetchBench;

namespace Coreutil.Tests.Fleet.Fetching;

public sealed class FetchDownloadTests : IDisposable
{
    private readonly FetchBench _bench = new(limit: 1000);

    public void Dispose() => _bench.Dispose();

    [Theory]
    [InlineData("v1/my%20app?token=t", "my app")]
    [InlineData("v1/", "download")]
    [InlineData("..%2Fapp", "download")]
    public async Task A_plain_file_is_executable_and_named_by_its_url(string path, string name)
    {
        string file = Path.Join(await _bench.ProvideAsync(_bench.Serve(path, "program")), name);

        Assert.Equal("program", File.ReadAllText(file));
        Assert.Equal(Disk.Readable | Disk.Executable, File.GetUnixFileMode(file));
    }

    [Theory]
    [InlineData("/c%7e?sign=%7E%41~%2f%257E", "c%7e?sign=%7E%41~%2f%257E")]
    [InlineData("./x/../c?%2D#part", "a%7E/c?%2D")]
    [InlineData("/my app", "my%20app")]
    public async Task The_escapes_of_a_URL_and_of_a_redirect_are_sent_as_they_are(string location, string target)
    {
        _bench.Serve(target, "program");

        await _bench.ProvideAsync(_bench.Redirect("a%7E/b?sign=%7E", location, "program"));

        Assert.Equal(["/a%7E/b?sign=%7E", $"/{target}"], _bench.Requests);
    }

    [Fact]
    public async Task A_wrong_checksum_is_final_and_names_both_sums()
    {
        var served = _bench.Serve("app", "program");

        var failure = await _bench.FailAsync(served with { Sha256 = new string('0', 64) });

        Assert.True(failure.IsFinal);
        Assert.Matches($"{served.Sha256}.*0{{64}}", failure.Message);
        Assert.Empty(_bench.Entries);
    }

    [Theory]
    [InlineData("HTTP/1.1 404 secret\r\n\r\nsecret", true, "status 404")]
    [InlineData("HTTP/1.1 408 secret\r\n\r\n", false, "status 408")]
    [InlineData("HTTP/1.1 429 secret\r\n\r\n", false, "status 429")]
    [InlineData("HTTP/1.1 503 secret\r\n\r\n", false, "status 503")]
    [InlineData("HTTP/1.1 302 secret\r\nConnection: close\r\nLocation: /app?secret\r\n\r\n", true, "20 redirects")]
    [InlineData("HTTP/1.1 302 secret\r\nConnection: close\r\nLocation: file:///secret\r\n\r\n", true, "status 302")]
    [InlineData("HTTP/1.1 200 OK\r\nContent-Length: 1001\r\n\r\n", true, "limit of 1000 bytes")]
    [InlineData("HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\nsecret", false, "broke off")]
    [InlineData("secret\r\n\r\n", false, "not valid HTTP")]
    public async Task A_bad_answer_is_reported_without_its_text_or_the_query(string answer, bool isFinal, string cause)
    {
        var item = _bench.Answer("app?secret", [], client => SendAsync(client, answer));

        var failure = await _bench.FailAsync(item);

        Assert.Equal(isFinal, failure.IsFinal);
        Assert.Matches($"http://127.0.0.1:[0-9]+/app: .*{cause}", failure.Message);
        Assert.DoesNotContain("secret", failure.Message, StringComparison.Ordinal);
        Assert.Equal(failure.Message, (await _bench.FailAsync(item)).Message);
    }

    [Fact]
    public async Task An_unknown_authority_is_refused()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var certificate = new CertificateRequest("CN=127.0.0.1", key, HashAlgorithmName.SHA256)
            .CreateSelfSigned(DateTimeOffset.UnixEpoch, DateTimeOffset.UnixEpoch.AddYears(100));
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();

        var failing = _bench.FailAsync(_bench.Serve("app", "") with { Url = new Uri($"https://{listener.LocalEndpoint}/app") });
        using var client = await listener.AcceptTcpClientAsync().Soon();
        await using var tls = new SslStream(client.GetStream());
        await tls.AuthenticateAsServerAsync(certificate).ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);

        Assert.Contains("does not trust", (await failing).Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_body_without_a_length_is_refused_at_the_limit()
    {
        var item = _bench.Answer("app", [], async client =>
        {
            await SendAsync(client, $"HTTP/1.1 200 OK\r\n\r\n{new string('x', 1001)}");
            await UntilClosedAsync(client);
        });

        Assert.Contains("limit of 1000 bytes", (await _bench.FailAsync(item)).Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_redirect_is_followed_and_a_content_encoding_changes_no_byte()
    {
        byte[] packed = Archives.Gzip("program"u8.ToArray());
        _bench.Serve("blob", packed, "Content-Encoding: gzip\r\n");
        var item = _bench.Answer("app.gz", packed, client => SendAsync(client, "HTTP/1.1 302 Found\r\nLocation: /blob\r\n\r\n"));

        Assert.Equal(packed, File.ReadAllBytes(Path.Join(await _bench.ProvideAsync(item), "app.gz")));
    }

    [Theory]
    [InlineData("")]
    [InlineData("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nabc")]
    public async Task A_stalled_server_ends_the_download(string start)
    {
        var failing = _bench.FailAsync(_bench.Answer("app", [], async client =>
        {
            await SendAsync(client, start);
            await UntilClosedAsync(client);
        }));

        await Eventually.IsTrueAsync(
            () =>
            {
                _bench.Time.Advance(_bench.Requests.IsEmpty ? TimeSpan.Zero : WebFile.Patience);
                return failing.IsCompleted;
            },
            "the download still waits");

        var failure = await failing;
        Assert.False(failure.IsFinal);
        Assert.Contains("sent nothing for 60 s", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_slow_server_may_take_any_total_time()
    {
        using var file = new MemoryStream();
        var item = _bench.Answer("app", "xxx"u8.ToArray(), async client =>
        {
            await SendAsync(client, "HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\n");
            for (int sent = 1; sent <= 3; sent++)
            {
                await SendAsync(client, "x");
                await Eventually.IsTrueAsync(() => file.Length == sent, "the byte has not arrived");
                _bench.Time.Advance(WebFile.Patience * 0.9);
            }
        });

        await new Download(item, login: null, 1000, _bench.Time).CopyToAsync(file, CancellationToken.None).Soon();

        Assert.Equal("xxx"u8.ToArray(), file.ToArray());
    }

    [Fact]
    public void An_address_of_IPv6_keeps_its_brackets_and_its_port() =>
        Assert.Equal("[::1]:8080", ExactUrl.Of(new("http://[::1]:8080/app")).Authority);
}
