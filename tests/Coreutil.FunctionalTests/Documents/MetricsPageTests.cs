using System.Text.RegularExpressions;
using Coreutil.FunctionalTests.Releases;

namespace Coreutil.FunctionalTests.Documents;

/// <summary>Compares docs/metrics.md with running daemons. Each program has a section of the page.</summary>
public sealed partial class MetricsPageTests
{
    private readonly ReferencePage _page = new(Published.Root, "metrics.md");

    [Fact]
    public async Task The_page_has_exactly_the_served_metrics_with_their_types_and_labels()
    {
        var served = await Tour.RunAsync(async tour =>
        {
            tour.Reserve("store", "store-peer", "absent", "proxy", "fleet", "machine", "confd");
            await StartProxyAsync(tour);
            await EtcdTour.StartMemberAsync(tour, "store", "--initial-cluster store={store-peer} --snapshot-count 5 --enable-v3");
            await VisitFleetAsync(tour);
            await VisitConfdAsync(tour);
            await VisitMemberAsync(tour);
            await VisitProxyAsync(tour);
        });

        var documented = _page.Rows("metric")
            .Select(row => Describe(row.Section, row.Name, row.Cells[1], ReferencePage.CodeIn(row.Cells[2])));

        ReferencePage.AssertSame(served.Where(entry => entry.StartsWith("metric ", StringComparison.Ordinal)), documented);
    }

    [Fact]
    public void The_alerts_use_only_metrics_of_the_page()
    {
        string rules = string.Join('\n', Page.CodeLines(Page.Read("docs/metrics.md")).Select(line => line.Text))
            + Page.Read("packaging/prometheus/alerts.yml");
        string[] used = [.. MetricInRule().Matches(rules).Select(metric => metric.Groups["name"].Value)];

        Assert.NotEmpty(used);
        Assert.Empty(used.Except(_page.Rows("metric").Select(row => row.Name)));
    }

    [Fact]
    public void The_page_lists_exactly_the_packaged_alerts() =>
        ReferencePage.AssertSame(Metrics.Prometheus.AlertNames, _page.Rows("alert").Select(row => row.Name));

    /// <summary>The proxy starts before its member, so that it has to drop a request.</summary>
    private static async Task StartProxyAsync(Tour tour)
    {
        await tour.StartAsync(
            "etcd --proxy on --proxy-refresh-interval 500 --data-dir {dir}/proxy --listen-client-urls {proxy} "
            + "--initial-cluster store={store-peer}");
        await tour.UntilAsync("{proxy}/metrics");
        await tour.AskAsync("proxy", "GET /v2/keys", 503);
    }

    private static async Task VisitFleetAsync(Tour tour)
    {
        const string unitd = "--state-dir {dir}/fleet/unitd";
        await tour.StartAsync($"unitd {unitd} --unit-path {{dir}}/none");
        await tour.UntilAsync(async () => await tour.RunAsync("unitctl list-units", unitd) is not null, "unitd does not answer");
        tour.Write("fleet.conf", """
            etcd_servers={store}
            etcd_request_timeout=30
            listen=unix://{dir}/fleet.sock,{fleet}?readonly=true
            state_dir={dir}/fleet
            unit_manager=embedded
            docker_endpoint=unix://{dir}/none
            machine_id=m1
            public_ip=127.0.0.1
            agent_ttl=300s
            """);
        tour.Write("a.service", "[Service]\nExecStart=/bin/true\n");
        tour.Write("b.timer", "[Timer]\nOnCalendar=daily\n");
        await tour.StartAsync($"fleetd --config {{dir}}/fleet.conf --metrics-listen {new Uri(tour["machine"]).Authority}");
        await tour.UntilAsync("{fleet}/fleet/v1/machines", "m1");
        const string fleetctl = "--endpoint unix://{dir}/fleet.sock --request-timeout 60";
        await tour.UntilAsync(async () => await tour.RunAsync("fleetctl submit {dir}/a.service", fleetctl) is not null, "no unit");
        await NoteMetricsAsync(tour, "fleetd", "fleet", "fleet_units{");
        await tour.RunAllAsync(fleetctl, "fleetctl submit {dir}/b.timer\nfleetctl load --no-block {dir}/a.service");
        string ofApi = await tour.Http.GetStringAsync(new Uri($"{tour["fleet"]}/metrics"));
        await NoteMetricsAsync(tour, "The cluster", "machine", "fleet_unit_restarts_total{", IsAdded);

        bool IsAdded(string name) => name.StartsWith("fleet_", StringComparison.Ordinal) && !ofApi.Contains(name, StringComparison.Ordinal);
    }

    private static async Task VisitConfdAsync(Tour tour)
    {
        tour.Write("conf.d/a.toml", "[template]\nsrc = \"a\"\ndest = \"{dir}/a\"\nkeys = [\"/a\"]\nreload_cmd = \"true\"\n");
        tour.Write("templates/a", "text");
        string address = new Uri(tour["confd"]).Authority;
        await tour.StartAsync($"confd -backend env -config-file /dev/null -confdir {{dir}} -metrics-address {address}");
        await NoteMetricsAsync(tour, "confd", "confd", "confd_reload_runs_total{");
    }

    /// <summary>Some samples need a failed request, a follower or a snapshot. The added member never starts, so it gets no vote.</summary>
    private static async Task VisitMemberAsync(Tour tour)
    {
        await tour.AskAsync("store", "GET /v2/keys/none", 404);
        await tour.AskAsync("store", """POST /v2/members {"peerURLs":["{absent}"]}""");
        await tour.UntilAsync("{store}/metrics", "etcd_server_follower_lag_entries{");
        await NoteMetricsAsync(tour, "etcd member", "store", "etcd_snapshot_last_index");
    }

    private static async Task VisitProxyAsync(Tour tour)
    {
        await tour.UntilAsync("{proxy}/v2/keys");
        await NoteMetricsAsync(tour, "etcd proxy", "proxy", "etcd_proxy_handled_total{");
    }

    /// <summary>Notes each metric of a server, as soon as the answer has the text that appears last.</summary>
    private static async Task NoteMetricsAsync(
        Tour tour, string section, string server, string lastText, Func<string, bool>? isNoted = null)
    {
        await tour.UntilAsync($"{tour[server]}/metrics", lastText);
        string text = await tour.Http.GetStringAsync(new Uri($"{tour[server]}/metrics"));
        foreach (var family in Family().Matches(text).Where(family => isNoted?.Invoke(family.Groups["name"].Value) ?? true))
        {
            var labels = Label().Matches(family.Groups["samples"].Value).Select(label => label.Groups[1].Value);
            tour.Note(Describe(section, family.Groups["name"].Value, family.Groups["type"].Value, labels.Except(["le"])));
        }
    }

    private static string Describe(string section, string name, string type, IEnumerable<string> labels) =>
        $"metric of {section}: {name} {type} [{string.Join(',', labels.Distinct().Order(StringComparer.Ordinal))}]";

    [GeneratedRegex(@"^# TYPE (?<name>\w+) (?<type>\w+)\n(?<samples>(\w.*\n)*)", RegexOptions.Multiline)]
    private static partial Regex Family();

    [GeneratedRegex(@"[{,](\w+)=""")]
    private static partial Regex Label();

    [GeneratedRegex(@"\b(?<name>(etcd|fleet|confd|process)_\w+?)(_bucket)?\b")]
    private static partial Regex MetricInRule();
}
