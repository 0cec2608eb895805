using Coreutil.Benchmarks.Tools;
using Coreutil.Tests.Shared;

namespace Coreutil.Benchmarks.Groups;

/// <summary>The ingress of one node, with and without <c>--private-ports</c>. The table exists only in the sandbox.</summary>
/// <param name="visitor">Another network, because the packets of loopback skip the rules.</param>
internal sealed class PortFilter(Bench bench, Sandbox sandbox, Sandbox visitor, string directory)
{
    private const int Connections = 64;
    private const int Burst = 2_048;
    private const int Backend = 8080;
    private const string Address = "10.0.0.1";
    private const string Url = $"http://{Address}/";
    private readonly Random _random = new(Seed: 1);

    public static void Measure(Bench bench)
    {
        Sandbox.SkipWithoutRoot();
        if (!bench.Succeeds("sh", "-c", "command -v nft"))
        {
            throw new SkippedException("nft is missing: install nftables");
        }

        string directory = Directory.CreateDirectory(bench.NewPath("node")).FullName;
        var node = Node.OfCoreutil(Bench.Binary, directory);
        var nginx = ProxyCommands.Nginx(directory, 1, $"server {{ listen {Backend}; return 200 {new string('a', 100)}; }}");
        File.WriteAllText($"{directory}/web@.service", $"""
            [Service]
            Environment="PATH={Environment.GetEnvironmentVariable("PATH")}"
            ExecStart=/usr/bin/env {string.Join(' ', nginx.Select(word => $"'{word}'"))}
            [X-Fleet]
            Port={Backend}
            Route=http://{Address}
            """);
        using var sandbox = new Sandbox(bench, [.. node.Daemon, "--ingress", "--private-ports"]);
        sandbox.Until("a machine", () => bench.Succeeds(sandbox.Inside("sh", "-c", node.HasMachine)), 200);
        bench.Run(sandbox.Inside(node.Start(1)));
        using var visitor = new Sandbox(bench, "sleep", "infinity");
        sandbox.Connect(Address, visitor, "10.0.0.2");
        sandbox.Until("an answer", () => bench.Succeeds(visitor.Inside("curl", "-sf", Url)), 200);
        new PortFilter(bench, sandbox, visitor, directory).MeasurePairs();
        sandbox.Stop();
    }

    /// <summary>Many short runs alternate, because the speed of a machine drifts within seconds by more than the filter costs.</summary>
    private void MeasurePairs()
    {
        var program = Contender.Ours("node");
        for (int round = 0; round < bench.Scale.Rounds; round++)
        {
            var pairs = Enumerable.Range(0, bench.Scale.FilterPairs).Select(_ => MeasurePair()).ToList();
            double open = pairs.Average(rates => rates[false]);
            bench.Record(program, "small answers with open ports", open, "/s");
            bench.Record(program, "rate with private ports, to that with open ones", pairs.Average(rates => rates[true]) / open, "");
        }
    }

    /// <summary>The order is random, because a fixed one can fall into step with a timer or the garbage collector.</summary>
    private Dictionary<bool, double> MeasurePair()
    {
        bool[] order = _random.Next(2) == 0 ? [true, false] : [false, true];
        return order.ToDictionary(isOn => isOn, MeasureRate);
    }

    /// <summary>It writes the setting's key, because another flag would need a new node.</summary>
    private double MeasureRate(bool isOn)
    {
        const string Key = "http://localhost/v2/keys/_coreos.com/fleet/x-roster/private-ports";
        string setting = $$"""value={"isOn":{{(isOn ? "true" : "false")}},"allowed":""}""";
        bench.Run(sandbox.Inside("curl", "-sSf", "--unix-socket", $"{directory}/data/etcd.sock", "-XPUT", "-d", setting, Key));
        sandbox.Until("the new rules", () => bench.Succeeds(sandbox.Inside("sh", "-c", $"nft list ruleset | grep {Backend}")) == isOn, 20);

        // The first run does not count, because fleetd still lists, saves and publishes the new table during it.
        H2Load.MeasureBurst(bench, visitor, Connections, Burst, Url);
        return H2Load.MeasureBurst(bench, visitor, Connections, Burst, Url);
    }
}
