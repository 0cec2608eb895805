using System.Globalization;
using System.Security.Cryptography;
using Coreutil.Tests.Shared;
using Microsoft.AspNetCore.Http;
using static Coreutil.Tests.Proxy.ProxyBench;

namespace Coreutil.Tests.Proxy;

// docs/reference/ingress-http.md, "Limits". Each limit of HTTP/2 is reached twice on one connection.
public sealed class IngressStreamTests : IAsyncDisposable
{
    private static readonly TimeSpan _short = TimeSpan.FromSeconds(3);
    private readonly ProxyBench _bench = new();
    private readonly SemaphoreSlim _arrived = new(0);
    private readonly SemaphoreSlim _released = new(0);

    public ValueTask DisposeAsync() => _bench.DisposeAsync();

    [Theory]
    [SlowTest]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Large_responses_stay_whole_beside_clients_that_leave(int version)
    {
        byte[][] bodies = [.. Enumerable.Range(0, 12).Select(_ => RandomNumberGenerator.GetBytes(6_000_000))];
        string instance = await _bench.ServeAsync(async http =>
        {
            int index = int.Parse($"{http.Request.Query["body"]}", CultureInfo.InvariantCulture);
            await http.Response.Body.WriteAsync(bodies[index]);
        });
        await _bench.StartAsync(TableOf(instance));

        await Task.WhenAll(bodies.Select(async (body, index) =>
        {
            using var client = _bench.NewClient(version);
            await using var stream = await client.GetStreamAsync($"/?body={index}", Cancel);
            byte[] received = new byte[index % 2 == 0 ? body.Length : index * 10_000];
            await stream.ReadExactlyAsync(received, Cancel);
            Assert.True(body.AsSpan().StartsWith(received));
        }));
    }

    [Theory]
    [SlowTest]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Streams_that_end_make_room_for_as_many(bool areReset)
    {
        await StartAsync();
        using var client = await RawHttp2.ConnectAsync(_bench.Https);
        for (int round = 0; round < 3; round++)
        {
            var streams = new List<int>();
            while (streams.Count < 100)
            {
                streams.Add(await client.OpenAsync("GET", "/held"));
                Assert.True(await _arrived.WaitAsync(RawSockets.Timeout), $"stream {streams.Count} of round {round} is refused");
            }

            Assert.Null(await StatusAsync(client, await client.OpenAsync("GET", "/")));
            if (!areReset)
            {
                _released.Release(streams.Count);
            }

            foreach (int stream in streams)
            {
                await (areReset ? client.ResetAsync(stream) : client.ReadResponseAsync(stream));
            }
        }
    }

    [Theory]
    [InlineData(17_000, 1, 1, null)]
    [InlineData(1, 201, 1, "431")]
    [InlineData(1, 2, 17_000, "431")]
    [InlineData(1, 1, 33_000, "431")]
    public async Task A_request_past_a_limit_ends_only_its_stream(int path, int headers, int length, string? status)
    {
        await StartAsync();
        using var client = await RawHttp2.ConnectAsync(_bench.Https);
        for (int round = 0; round < 2; round++)
        {
            int large = await client.OpenAsync("GET", new('/', path), [.. Enumerable.Repeat(("a", new string('a', length)), headers)]);

            Assert.Equal(status, await StatusAsync(client, large));
            Assert.Equal("200", await StatusAsync(client, await client.OpenAsync("GET", "/", [("a", new('a', 30_000))])));
        }
    }

    [Fact]
    [SlowTest]
    public async Task A_slow_upload_ends_only_its_stream()
    {
        _bench.Limits = new() { ClientTimeout = _short };
        await StartAsync();
        using var client = await ConnectInTimeAsync();
        for (int round = 0; round < 2; round++)
        {
            int other = await client.OpenAsync("GET", "/held");
            int slow = await client.OpenAsync("POST", "/", hasBody: true);
            await client.SendAsync(slow, "x", isLast: false);

            Assert.Equal("408", await StatusAsync(client, slow));
            _released.Release();
            Assert.Equal("200", await StatusAsync(client, other));
        }
    }

    [Fact]
    [SlowTest]
    public async Task An_upload_may_wait_for_its_turn_behind_another()
    {
        _bench.Limits = new() { ClientTimeout = _short };
        await StartAsync();
        using var client = await ConnectInTimeAsync();
        int waiting = await client.OpenAsync("POST", "/held", hasBody: true);
        await _arrived.WaitAsync(Cancel);
        int sending = await client.OpenAsync("POST", "/", hasBody: true);
        await client.SendAsync(sending, new('x', 30_000), isLast: true);
        _released.Release();

        await Task.Delay(2 * _short, Cancel);
        await client.SendAsync(waiting, "x", isLast: true);

        Assert.Equal("200", await StatusAsync(client, waiting));
    }

    [Fact]
    [SlowTest]
    public async Task An_upload_that_its_program_does_not_read_leaves_room_for_another()
    {
        await StartAsync();
        using var client = _bench.NewClient(2);
        byte[] body = new byte[32 << 20];
        var held = client.PostAsync(new Uri("/held", UriKind.Relative), new ByteArrayContent(body), Cancel);
        await _arrived.WaitAsync(Cancel);

        using var other = await client.PostAsync(client.BaseAddress, new ByteArrayContent(body), Cancel);
        _released.Release();

        other.EnsureSuccessStatusCode();
        (await held).EnsureSuccessStatusCode();
    }

    [Fact]
    [SlowTest]
    public async Task An_upload_is_not_slow_while_an_unread_one_may_fill_the_window()
    {
        _bench.Limits = new() { ClientTimeout = _short };
        var table = TableOf(await _bench.ServeAsync(AnswerAsync));
        await _bench.StartAsync(table with { Routes = [.. table.Routes, new("127.0.0.1", "/draining", true, []) { IsDraining = true }] });
        using var client = await ConnectInTimeAsync();
        await client.OpenAsync("POST", "/draining", hasBody: true);
        int blocked = await client.OpenAsync("POST", "/", hasBody: true);

        await Task.Delay(3 * _short, Cancel);
        await client.SendAsync(blocked, "x", isLast: true);

        Assert.Equal("200", await StatusAsync(client, blocked));
    }

    [Fact]
    [SlowTest]
    public async Task A_slow_reader_ends_only_its_stream()
    {
        _bench.Limits = new() { ClientTimeout = _short, SilenceTimeout = 3 * _short };
        await StartAsync();
        using var client = await ConnectInTimeAsync(window: 10);
        for (int round = 0; round < 2; round++)
        {
            var unread = await client.ReadResponseAsync(await client.OpenAsync("GET", "/?bytes=1000000"));

            Assert.False(unread?.IsComplete);
            Assert.Equal("200", await StatusAsync(client, await client.OpenAsync("GET", "/")));
        }
    }

    [Fact]
    [SlowTest]
    public async Task A_client_that_leaves_the_end_of_a_response_unread_loses_its_connection()
    {
        _bench.Limits = _bench.Limits with { SilenceTimeout = _short };
        await StartAsync();
        using var client = await ConnectInTimeAsync(window: 10);

        await client.OpenAsync("GET", "/?bytes=11");

        await client.WaitForEndAsync();
    }

    private static async Task<string?> StatusAsync(RawHttp2 client, int stream) => (await client.ReadResponseAsync(stream))?.Status;

    /// <summary>On a busy machine the first handshake of a process can miss a short timeout.</summary>
    private async Task<RawHttp2> ConnectInTimeAsync(int window = ushort.MaxValue)
    {
        try
        {
            (await RawHttp2.ConnectAsync(_bench.Https)).Dispose();
        }
        catch (IOException)
        {
            // The code is compiled now.
        }

        return await RawHttp2.ConnectAsync(_bench.Https, window);
    }

    private async Task StartAsync() => await _bench.StartAsync(TableOf(await _bench.ServeAsync(AnswerAsync)));

    private async Task AnswerAsync(HttpContext http)
    {
        if (http.Request.Path == "/held")
        {
            _arrived.Release();
            await _released.WaitAsync(http.RequestAborted);
        }

        await http.Request.Body.CopyToAsync(Stream.Null);
        if (int.TryParse(http.Request.Query["bytes"], out int bytes))
        {
            await http.Response.Body.WriteAsync(new byte[bytes]);
        }
    }
}
