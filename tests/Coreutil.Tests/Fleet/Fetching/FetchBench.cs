using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Tests.Fleet.Fetching;

/// <summary>A cache in a temporary directory, and a loopback server whose answers a test writes byte by byte.</summary>
internal sealed class FetchBench : IDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly ConcurrentDictionary<string, Func<Stream, Task>> _answers = new();

    public FetchBench(ulong limit = 1_000_000, DiskSpace? space = null, IUploadSource? uploads = null)
    {
        Cache = new FetchCache(CacheDirectory, limit, Time)
        {
            Space = space ?? new(),
            CopyUpload = uploads is null ? null : uploads.DownloadAsync,
            ReadSecret = (_, _) => Task.FromResult(Secret is null ? null : Encoding.UTF8.GetBytes(Secret)),
        };
        _listener.Start();
        _ = AcceptAsync();
    }

    public string Root { get; } = Directory.CreateTempSubdirectory("fetch-").FullName;

    public string CacheDirectory => Path.Join(Root, "state", "fetch");

    public SteppedTime Time { get; } = new();

    public FetchCache Cache { get; }

    public ConcurrentQueue<string> Requests { get; } = new();

    /// <summary>The headers of all requests, as "PATH NAME: VALUE".</summary>
    public ConcurrentQueue<string> Headers { get; } = new();

    /// <summary>The value of every secret.</summary>
    public string? Secret { get; set; }

    public string[] Entries =>
        Directory.Exists(CacheDirectory) ? [.. Directory.GetFileSystemEntries(CacheDirectory).Select(path => Path.GetFileName(path))] : [];

    public static Task SendAsync(Stream client, string text) => client.WriteAsync(Encoding.UTF8.GetBytes(text)).AsTask();

    public static Task UntilClosedAsync(Stream client) => client.CopyToAsync(Stream.Null);

    public FetchItem Serve(string path, string content) => Serve(path, Encoding.UTF8.GetBytes(content));

    public FetchItem Serve(string path, byte[] content, string headers = "") => Answer(path, content, async client =>
    {
        await SendAsync(client, $"HTTP/1.1 200 OK\r\nConnection: close\r\n{headers}Content-Length: {content.Length}\r\n\r\n");
        await client.WriteAsync(content);
    });

    public FetchItem Redirect(string path, string location, string content) => Answer(path, Encoding.UTF8.GetBytes(content), client =>
        SendAsync(client, $"HTTP/1.1 302 Found\r\nConnection: close\r\nLocation: {location}\r\n\r\n"));

    public FetchItem Answer(string path, byte[] expected, Func<Stream, Task> answer)
    {
        _answers[$"/{path}"] = answer;
        return new FetchItem(new Uri($"http://{_listener.LocalEndpoint}/{path}"), Convert.ToHexStringLower(SHA256.HashData(expected)));
    }

    public async Task<string> ProvideAsync(params FetchItem[] items)
    {
        await Cache.ProvideAsync([.. items], CancellationToken.None).Soon();
        return Cache.DirectoryOf([.. items]);
    }

    /// <summary>Also checks that the failure leaves no tree and no work behind.</summary>
    public async Task<FetchException> FailAsync(params FetchItem[] items)
    {
        var failure = await Assert.ThrowsAsync<FetchException>(() => ProvideAsync(items));
        Assert.All(Entries, name => Assert.StartsWith("download-", name, StringComparison.Ordinal));
        return failure;
    }

    /// <summary>Runs a shell script in <see cref="Root"/>.</summary>
    public async Task RunAsync(string script)
    {
        var start = new ProcessStartInfo("/bin/sh", ["-ec", script]) { WorkingDirectory = Root };
        start.Environment.Clear();
        start.Environment["PATH"] = "/usr/bin:/bin";
        start.Environment["LANG"] = "C.UTF-8";
        using var shell = Process.Start(start)!;
        await shell.WaitForExitAsync().Soon();
        Assert.Equal(0, shell.ExitCode);
    }

    public bool Has(FetchItem item) => Directory.Exists(Cache.DirectoryOf([item]));

    public void Dispose()
    {
        _listener.Dispose();
        Disk.Remove(new DirectoryInfo(Root));
    }

    private async Task AcceptAsync()
    {
        while (true)
        {
            _ = AnswerAsync(await _listener.AcceptTcpClientAsync());
        }
    }

    private async Task AnswerAsync(TcpClient client)
    {
        using var connection = client;
        using var reader = new StreamReader(client.GetStream());
        string path = (await reader.ReadLineAsync())!.Split(' ')[1];
        while (await reader.ReadLineAsync() is { Length: > 0 } header)
        {
            Headers.Enqueue($"{path} {header}");
        }

        Requests.Enqueue(path);
        await _answers[path](client.GetStream());
    }
}
