using System.Security.Cryptography;

namespace Coreutil.FunctionalTests.Releases;

/// <summary>Visits the commands of the binary itself, the discovery service, confd, paas-monitor, the join port and uploads.</summary>
internal static class SmallTours
{
    private const int TokenSecretLength = 32;

    public static async Task RunAsync(Tour tour)
    {
        await VisitBinaryAsync(tour);
        await VisitConfdAsync(tour);
        await VisitMonitorAsync(tour);
        await VisitJoinPortAsync(tour);

        tour.Reserve("discovery");
        await tour.StartAsync("discovery --listen {discovery} --data-dir {dir}/discovery");
        await tour.UntilAsync("{discovery}/health");
        await tour.AskAsync("discovery", "GET /metrics");
        await VisitDiscoveryAsync(tour, "discovery", "");
    }

    public static async Task VisitDiscoveryAsync(Tour tour, string server, string prefix)
    {
        tour["token"] = (await tour.AskAsync(server, $"GET {prefix}/new?size=3"))?.Split('/')[^1] ?? "none";
        await tour.AskAllAsync(server, $$"""
            GET {{prefix}}/
            GET {{prefix}}/health
            GET {{prefix}}/robots.txt
            PUT {{prefix}}/new
            GET {{prefix}}/{token}/_config/size
            PUT {{prefix}}/{token}/m value=m
            GET {{prefix}}/{token}/m
            GET {{prefix}}/{token}
            DELETE {{prefix}}/{token}/m
            """);
    }

    /// <summary>The binary and the styles answer these commands themselves, so no applet declares them.</summary>
    private static async Task VisitBinaryAsync(Tour tour)
    {
        await tour.RunAllAsync("", """
            --list
            --help
            --version
            help etcd
            completion bash
            completion zsh
            completion fish
            --install {dir}/links
            --install {dir}/links --force
            etcdctl help get
            etcdctl -v
            fleetctl help start
            fleetctl version
            """);
        foreach (string link in Directory.GetFiles($"{tour["dir"]}/links"))
        {
            tour.Note($"link {Path.GetFileName(link)}");
        }

        foreach (string applet in (await tour.RunAsync("--list") ?? "").Split('\n', StringSplitOptions.RemoveEmptyEntries))
        {
            await tour.RunAllAsync("", $"{applet} --help\n{applet} --version");
        }
    }

    private static async Task VisitConfdAsync(Tour tour)
    {
        tour.Reserve("confd");
        tour.Write("conf.d/good.toml", "[template]\nsrc = \"good\"\ndest = \"{dir}/good\"\nkeys = [\"/good\"]\n");
        tour.Write("conf.d/bad.toml", "[template]\nsrc = \"bad\"\ndest = \"{dir}/bad\"\nkeys = [\"/bad\"]\n");
        tour.Write("templates/good", "good");
        tour.Write("templates/bad", "{{getv \"/bad\"}}");
        string address = new Uri(tour["confd"]).Authority;
        await tour.StartAsync($"confd -backend env -config-file /dev/null -confdir {{dir}} -metrics-address {address}");
        await tour.UntilAsync("{confd}/status", "\"last_update\"");
        await tour.UntilAsync("{confd}/status", "key does not exist");
        await tour.AskAllAsync("confd", "GET /status\nGET /metrics");
    }

    private static async Task VisitMonitorAsync(Tour tour)
    {
        tour.Reserve("paas-monitor");
        await tour.StartAsync($"paas-monitor --port {new Uri(tour["paas-monitor"]).Port}");
        await tour.UntilAsync("{paas-monitor}/status");
        await tour.AskAllAsync("paas-monitor", "GET /\nGET /status\nGET /monitor.js\nGET /monitor.css");

        // The fields are the variables of the test's own environment.
        tour.MaxDepth = 0;
        await tour.AskAsync("paas-monitor", "GET /environment");
        tour.MaxDepth = int.MaxValue;
    }

    private static async Task VisitJoinPortAsync(Tour tour)
    {
        if (await tour.RunAsync("node invite --help") is not { } help || !help.Contains("invite", StringComparison.Ordinal))
        {
            return;
        }

        await tour.StartAsync($"node --data-dir {{dir}}/node --address 127.0.0.1 --port {FreePorts.NextRow(4)}");
        string? invitation = null;
        const string invite = "node invite --data-dir {dir}/node";
        await tour.UntilAsync(async () => (invitation = await tour.RunAsync(invite)) is not null, "no invitation");

        // The invitation is "NODE_TOKEN=TOKEN coreutil node … --join HOST:PORT". The node connects to the peer URL, so that port is open.
        string[] words = invitation!.TrimEnd('\n').Split(' ');
        string peerUrl = $"https://{new Uri(tour["paas-monitor"]).Authority}";
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        string body = $$"""
            {"Secret":"{{words[0][^TokenSecretLength..]}}","Claim":"claim","Name":"new","PeerUrl":"{{peerUrl}}",
             "Host":{"Id":"new","Address":"127.0.0.1","Port":1,"Key":"{{Convert.ToBase64String(key.ExportSubjectPublicKeyInfo())}}"} }
            """;
        using var handler = new HttpClientHandler { ServerCertificateCustomValidationCallback = (_, _, _, _) => true };
        using var http = new HttpClient(handler);
        using var request = new HttpRequestMessage(HttpMethod.Post, $"https://{words[^1]}/") { Content = new StringContent(body) };
        await tour.SendAsync("join POST /", request, error: null, http);

        // The member above never starts, and a cluster with such a member creates no token.
        await tour.StartAsync($"node --data-dir {{dir}}/lone --address 127.0.0.1 --port {FreePorts.NextRow(4)}");
        await tour.UntilAsync(async () => await tour.RunAsync("node invite --data-dir {dir}/lone") is not null, "no invitation");
        await tour.RunAllAsync("--data-dir {dir}/lone", """
            node invite -o json
            node list -o json
            node token create -o json
            node token list -o json
            """);
        await VisitUploadsAsync(tour, $"{tour["dir"]}/lone/fleet.sock");
    }

    /// <summary>Only the fleetd of a member keeps files, so <see cref="FleetTour"/> cannot visit these routes.</summary>
    private static async Task VisitUploadsAsync(Tour tour, string socket)
    {
        using var handler = new SocketsHttpHandler { ConnectCallback = (_, cancel) => FleetTour.ConnectAsync(socket, cancel) };
        using var http = new HttpClient(handler);
        tour.Http = http;
        tour["fleet"] = "http://localhost";
        tour["sum"] = Convert.ToHexStringLower(SHA256.HashData("content"u8));
        await tour.UntilAsync("{fleet}/fleet/v1/machines", "127.0.0.1");
        await tour.AskAllAsync("fleet", """
            PUT /fleet/v1/x-files/{sum} content
            POST /fleet/v1/x-files/{sum}/replicate
            POST /fleet/v1/x-files/{sum}/keep
            GET /fleet/v1/x-files/{sum}
            HEAD /fleet/v1/x-files/{sum}
            """);
        await tour.AskAsync("fleet", "POST /fleet/v1/x-images", 400);
        tour.Http = Daemon.Http;
    }
}
