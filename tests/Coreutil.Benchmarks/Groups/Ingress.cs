using System.Diagnostics;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;
using Coreutil.Benchmarks.Report;
using Coreutil.Benchmarks.Tools;
using Coreutil.Tests.Shared;

namespace Coreutil.Benchmarks.Groups;

/// <summary>The proxy of <c>Route=</c> beside Caddy and nginx. Each measurement has a new process.</summary>
internal sealed class Ingress(Bench bench, Contender program)
{
    private const int Connections = 64;
    private const int LargeBytes = 1_000_000;
    private const int PageBytes = 100_000;

    public static void Measure(Bench bench)
    {
        string caddy = CacheDirectory.Of("caddy/bin/caddy");
        string version = Contender.VersionOf(bench, caddy) ?? throw new SkippedException($"{caddy} is missing, which needs micromamba");
        Contender[] programs =
        [
            Contender.Ours("proxy"),
            new($"Caddy {version}", Role.Peer, caddy),
            new($"nginx {Regex.Match(bench.Run("nginx", "-v"), "[0-9.]+").Value}", Role.SecondPeer),
        ];
        int port = FreePorts.Next();
        using var backend = StartBackend(bench, port);
        foreach (var program in bench.Turns(programs))
        {
            new Ingress(bench, program).MeasureRequests(port);
            new Ingress(bench, program).MeasureCompression(port);
        }

        foreach (var ingress in programs.Select(program => new Ingress(bench, program)))
        {
            ingress.MeasureWebSockets();
            ingress.MeasureUpload();
        }
    }

    /// <summary>The page is the start of the reference, because a repeated text would compress too easily.</summary>
    private static Child StartBackend(Bench bench, int port)
    {
        string root = Directory.CreateDirectory(bench.NewPath("site")).FullName;
        var lines = Directory.GetFiles("docs/reference", "*.md").Order(StringComparer.Ordinal).SelectMany(File.ReadLines);
        string html = string.Concat(lines.Select(line => $"<p class=\"line\">{WebUtility.HtmlEncode(line)}</p>\n"));
        File.WriteAllBytes($"{root}/page.html", Encoding.UTF8.GetBytes(html).AsSpan(0, PageBytes));
        File.WriteAllBytes($"{root}/large", RandomNumberGenerator.GetBytes(LargeBytes));
        string server = $$"""
            server { listen 127.0.0.1:{{port}}; root {{root}}; sendfile on; location = / { return 200 {{new string('a', 100)}}; } }
            """;

        // A worker would run as nobody, who may not read these files.
        return new(bench, [.. ProxyCommands.Nginx(root, workers: 1, server), "-g", "master_process off;"]);
    }

    /// <summary>The clients have many addresses, because an ingress limits the connections of one.</summary>
    private static SslStream OpenWebSocket(int port, int number)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true, ReceiveTimeout = 60_000 };
        socket.Bind(new IPEndPoint(IPAddress.Parse($"127.0.0.{1 + (number % 200)}"), 0));
        socket.Connect(IPAddress.Loopback, port);
        var stream = new SslStream(
            new NetworkStream(socket, ownsSocket: true), false, (_, server, _, _) => server?.Subject == "CN=localhost");
        stream.AuthenticateAsClient("localhost");
        stream.Write(
            "GET / HTTP/1.1\r\nHost: h0.test\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"u8
            + "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n"u8);
        byte[] status = new byte[12];
        stream.ReadExactly(status);
        Bench.Require(status.AsSpan().SequenceEqual("HTTP/1.1 101"u8), "a WebSocket was refused");
        return stream;
    }

    private void MeasureRequests(int backend)
    {
        using var proxy = new ReverseProxy(bench, program, backend);
        Record("HTTP/2", Load(proxy.Url, host: 0));
        var one = Load(proxy.Url, host: 0, "--h1");
        Record("HTTP/1.1", one);
        bench.Record(program, "answers of 1 MB, HTTP/2", Load($"{proxy.Url}large", host: 0).Rate, "/s");
        bench.Record(program, "answers of 1 MB, HTTP/1.1", Load($"{proxy.Url}large", host: 0, "--h1").Rate, "/s");

        // With a duration, h2load does not end while it connects again.
        string[] burst = ["h2load", "--h1", $"--clients={Connections}", $"--requests={1000 * bench.Scale.MemberSeconds}", proxy.Url];
        double rate = H2Load.MeasureRate(bench, [.. burst, "-H:authority: h0.test", "-Hconnection: close"]);
        bench.Record(program, "new connections", rate, "/s");

        int routes = bench.Scale.Routes;
        using var large = new ReverseProxy(bench, program, backend, routes);
        bench.Record(program, $"rate with {routes:N0} routes, to that with one", Load(large.Url, routes / 2, "--h1").Rate / one.Rate, "");

        void Record(string protocol, Load load)
        {
            bench.Record(program, $"small answers, {protocol}", load.Rate, "/s");
            bench.Record(program, $"small answers, {protocol}, p99", load.P99, "ms");
        }
    }

    private void MeasureCompression(int backend)
    {
        const string Gzip = "-Haccept-encoding: gzip";
        using var proxy = new ReverseProxy(bench, program, backend, compresses: true);
        string url = $"{proxy.Url}page.html";
        string file = bench.NewPath("page");
        double size = double.Parse(bench.Run([.. proxy.Curl[..^1], Gzip, "--compressed", "-o", file, "-w", "%{size_download}", url]));
        Bench.Require(new FileInfo(file).Length == PageBytes && size < PageBytes / 2, $"{program.Name} has not compressed the page");
        bench.Record(program, "100 kB of HTML with gzip", Load(url, host: 0, Gzip).Rate, "/s");
        bench.Record(program, "100 kB of HTML with gzip, size", size / 1000, "kB");
    }

    private Load Load(string url, int host, params string[] flags) => H2Load.Measure(
        bench, Connections, bench.Scale.MemberSeconds, [.. flags, "--warm-up-time=1", $"-H:authority: h{host}.test", url]).Load;

    private void MeasureWebSockets()
    {
        using var backend = new SinkServer();
        using var proxy = new ReverseProxy(bench, program, backend.Port);
        var clients = Enumerable.Range(0, bench.Scale.WebSockets).Select(number => OpenWebSocket(proxy.Port, number)).ToList();
        bench.Pause(3000);
        bench.Record(program, $"memory with {clients.Count:N0} idle WebSockets", proxy.Usages.Sum(one => one.ResidentBytes) / 1e6, "MB");
        Bench.Require(backend.WebSockets == clients.Count, $"{program.Name} has kept only {backend.WebSockets} WebSockets");
        clients.ForEach(client => client.Dispose());
    }

    private void MeasureUpload()
    {
        using var backend = new SinkServer();
        using var proxy = new ReverseProxy(bench, program, backend.Port);
        string file = bench.NewPath("upload");
        long bytes = bench.Scale.UploadMegabytes * 1_000_000L;
        bench.Run("truncate", $"--size={bytes}", file);
        var watch = Stopwatch.StartNew();
        string received = bench.Run([.. proxy.Curl, "--upload-file", file]);
        Bench.Require(received == $"{bytes}", $"{program.Name} has passed {received} of {bytes} bytes");
        string row = $"upload of {bench.Scale.UploadMegabytes:N0} MB";
        bench.Record(program, row, watch.Elapsed.TotalSeconds, "s");
        bench.Record(program, $"{row}, peak memory", proxy.Usages.Sum(one => one.PeakBytes) / 1e6, "MB");
    }
}
