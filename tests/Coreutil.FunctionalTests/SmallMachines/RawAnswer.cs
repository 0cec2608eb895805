using System.Net;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;

namespace Coreutil.FunctionalTests.SmallMachines;

/// <summary>An answer on a connection of its own. It is read only on request, and only counted.</summary>
internal sealed class RawAnswer(HttpClient http, HttpResponseMessage reply) : IDisposable
{
    private static readonly TimeSpan _patience = TimeSpan.FromMinutes(10);

    public static Task<RawAnswer> GetAsync(string url) => OpenAsync(new(HttpMethod.Get, url));

    public static Task<RawAnswer> PostAsync(string url, IMessage message) =>
        OpenAsync(new(HttpMethod.Post, url) { Content = new StringContent(JsonFormatter.Default.Format(message)) });

    public static Task<RawAnswer> CallAsync(string url, IMessage message) => OpenAsync(new(HttpMethod.Post, url)
    {
        Content = new ReadOnlyMemoryContent(V3Client.Frame(message)) { Headers = { ContentType = new(GrpcFrame.ContentType) } },
        Version = HttpVersion.Version20,
        VersionPolicy = HttpVersionPolicy.RequestVersionExact,
    });

    /// <summary>Fails unless the answer has at least these bytes, and then ends it.</summary>
    /// <param name="isEndless">False: the answer must also come to its end.</param>
    public async Task ExpectAsync(long bytes, bool isEndless)
    {
        using var owned = this;
        using var late = new CancellationTokenSource(_patience);
        var body = await reply.Content.ReadAsStreamAsync(late.Token);
        byte[] buffer = new byte[64 << 10];
        long read = 0;
        while (!(isEndless && read >= bytes) && await body.ReadAsync(buffer, late.Token) is > 0 and var count)
        {
            read += count;
        }

        Assert.True(read >= bytes, $"{reply.RequestMessage!.RequestUri} has sent {read} of {bytes} bytes: {reply}");
    }

    public void Dispose()
    {
        reply.Dispose();
        http.Dispose();
    }

    private static async Task<RawAnswer> OpenAsync(HttpRequestMessage request)
    {
        var http = new HttpClient { Timeout = _patience };
        var reply = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        return new(http, reply.EnsureSuccessStatusCode());
    }
}
