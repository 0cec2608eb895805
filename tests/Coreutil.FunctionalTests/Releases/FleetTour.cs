using System.Net.Sockets;

namespace Coreutil.FunctionalTests.Releases;

/// <summary>Visits the API of a fleet with one machine, and the JSON output of fleetctl and unitctl.</summary>
internal static class FleetTour
{
    private const string Fleetctl = "--endpoint unix://{dir}/fleet.sock --request-timeout 60";
    private const string Unitctl = "--state-dir {dir}/fleet/unitd";
    private const string Command = """{"section":"Service","name":"ExecStart","value":"/bin/sh -c 'echo said; exec sleep 1000'"}""";
    private const string Demand = """{"section":"X-Fleet","name":"MachineMetadata","value":"role=none"}""";

    public static async Task RunAsync(Tour tour)
    {
        tour.Reserve("page");
        await StartAsync(tour, listen: "unix://{dir}/fleet.sock,{page}?readonly=true");
        using var handler = new SocketsHttpHandler { ConnectCallback = (_, cancel) => ConnectAsync($"{tour["dir"]}/fleet.sock", cancel) };
        using var http = new HttpClient(handler);
        tour.Http = http;
        tour["fleet"] = "http://localhost";
        await tour.UntilAsync("{fleet}/fleet/v1/machines", "m1");
        await VisitUnitsAsync(tour);
        await tour.AskAsync("fleet", "POST /fleet/v1/x-units/a.service/restart");
        await tour.AskAsync("fleet", "DELETE /fleet/v1/units/b.service");
        await VisitOperationsAsync(tour);
        tour.MaxDepth = int.MaxValue;
        await VisitSecretsAsync(tour);
        await VisitRunsAsync(tour);
        await VisitStatusAsync(tour);
        await VisitRollbackAsync(tour);
        await VisitDataAsync(tour);
        if (await tour.AskAsync("fleet", "GET /fleet/v1/x-changes") is not null)
        {
            await tour.RunAsync("fleetctl history --changes -o json", Fleetctl);
        }
    }

    public static async Task StartAsync(Tour tour, string listen)
    {
        tour.Reserve("store", "store-peer");
        await EtcdTour.StartMemberAsync(tour, "store", "--initial-cluster store={store-peer}");
        await tour.StartAsync($"unitd {Unitctl} --unit-path {{dir}}/none");
        await tour.UntilAsync(async () => await tour.RunAsync("unitctl list-units", Unitctl) is not null, "unitd does not answer");
        tour.Write("secret.key", "this key belongs to one tour, and protects nothing");
        tour.Write("fleet.conf", $$"""
            etcd_servers={store}
            etcd_request_timeout=30
            listen={{listen}}
            state_dir={dir}/fleet
            unit_manager=embedded
            docker_endpoint=unix://{dir}/none
            secret_key_file={dir}/secret.key
            credentials_dir={dir}/credentials
            fetch_dir={dir}/fetched
            machine_id=m1
            public_ip=127.0.0.1
            metadata=role=web
            agent_ttl=300s
            token_limit=1
            """);
        await tour.StartAsync("fleetd --config {dir}/fleet.conf");
    }

    public static async ValueTask<Stream> ConnectAsync(string path, CancellationToken cancel)
    {
        var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            await socket.ConnectAsync(new UnixDomainSocketEndPoint(path), cancel);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    private static async Task VisitUnitsAsync(Tour tour)
    {
        await tour.AskAsync("fleet", $$"""PUT /fleet/v1/units/a.service {"desiredState":"launched","options":[{{Command}}]}""");
        await tour.AskAsync("fleet", $$"""PUT /fleet/v1/units/b.service {"desiredState":"launched","options":[{{Command}},{{Demand}}]}""");
        await tour.UntilAsync("{fleet}/fleet/v1/state", "running");
        await tour.UntilAsync("{fleet}/fleet/v1/units", "\"currentState\":\"launched\"");
        await tour.UntilAsync("{fleet}/fleet/v1/x-units/a.service/journal", "]: said");
        await tour.UntilAsync("{fleet}/fleet/v1/x-units/b.service/why", "obstacle");
        await tour.AskAllAsync("fleet", """
            PATCH /fleet/v1/machines [{"op":"add","path":"/m1/metadata/role","value":{"value":"db"}}]
            GET /fleet/v1/machines
            GET /fleet/v1/units
            GET /fleet/v1/units/a.service
            GET /fleet/v1/state
            GET /fleet/v1/state/a.service
            GET /v1-alpha/machines
            GET /v1-alpha/units
            GET /v1-alpha/state
            GET /fleet/v1/x-units/a.service/status
            GET /fleet/v1/x-units/a.service/journal
            GET /fleet/v1/x-units/a.service/why
            GET /fleet/v1/x-units/b.service/why
            GET /fleet/v1/x-absences
            GET /fleet/v1/x-usage
            GET /fleet/v1/x-local
            DELETE /fleet/v1/x-alerts
            GET /fleet/v1/x-forced-stops
            GET /fleet/v1/x-former-machines
            GET /metrics
            """);
        await tour.AskAsync("fleet", """PUT /fleet/v1/x-alerts {"secret":"unset"}""", 409);
        await tour.RunAsync("fleetctl alerts -o json", Fleetctl);
        await tour.AskAsync("fleet", "GET /fleet/v1/units/none.service", 404);
        await tour.AskAsync("fleet", "GET /fleet/v1/x-units/none.service/departure", 404);
        await tour.AskAsync("fleet", "POST /fleet/v1/x-units/a.service/exec", 400);
        await tour.AskAsync("fleet", "POST /fleet/v1/x-units/a.service/forward", 409);
        await tour.AskAsync("fleet", "DELETE /fleet/v1/x-machines/m1", 409);
        foreach (string file in (string[])["/", "/x-page.css", "/x-page.js"])
        {
            using var page = new HttpRequestMessage(HttpMethod.Get, tour["page"] + file) { Headers = { { "Accept", "text/html" } } };
            await tour.SendAsync($"fleet GET {file}", page, error: null, Daemon.Http);
        }

        await tour.RunAllAsync(Fleetctl, """
            fleetctl list-machines -o json
            fleetctl list-units -o json
            fleetctl list-unit-files -o json
            fleetctl top -o json
            """);
        await tour.RunAsync("unitctl journal -o json a.service", Unitctl);
    }

    /// <summary>The inner fields of these answers depend on the moment. The list of declarations has them.</summary>
    private static async Task VisitOperationsAsync(Tour tour)
    {
        tour.MaxDepth = 1;
        await tour.RunAsync("fleetctl status -o json", Fleetctl);
        await tour.AskAllAsync("fleet", """
            GET /fleet/v1/discovery
            GET /fleet/v1/x-overview
            GET /fleet/v1/x-overview/stream
            GET /fleet/v1/x-failover
            GET /fleet/v1/x-shortfalls
            """);
        if (await tour.AskAsync("fleet", "GET /fleet/v1/x-moves") is null)
        {
            return;
        }

        tour.MaxDepth = 0;
        await VisitRestartsAsync(tour);
        const string files = """[{"name":"a.service","text":"[Service]\nExecStart=/bin/sleep 1001\n"}]""";
        const string pace = """{"batch":1,"maxUnavailable":1,"wait":"00:10:00","timeout":"00:20:00"}""";
        const string requests = $$"""
            POST /fleet/v1/x-moves
            PUT /fleet/v1/x-drained/m1
            DELETE /fleet/v1/x-drained/m1
            POST /fleet/v1/x-deployments {"files":{{files}},"pace":{{pace}}}
            GET /fleet/v1/x-deployments
            GET /fleet/v1/x-deployments/1
            GET /fleet/v1/x-apps
            DELETE /fleet/v1/x-previews/1
            POST /fleet/v1/x-queue/cancel {"target":{"app":"none"},"command":"rollback"}
            POST /fleet/v1/x-admission {"units":["a.service"]}
            POST /fleet/v1/x-deployments/1/abort
            POST /fleet/v1/x-units/a.service/stop
            POST /fleet/v1/x-units/a.service/start
            POST /fleet/v1/x-registry/adopt
            """;

        // fleetd refuses an operation until its copy of the registry shows the previous one.
        foreach (string request in requests.Split('\n'))
        {
            await tour.UntilAsync(async () => await tour.AskAsync("fleet", request) is not null, $"fleetd refuses {request}");
        }
    }

    private static async Task VisitRestartsAsync(Tour tour)
    {
        if (await tour.AskAsync("fleet", "GET /fleet/v1/x-availability") is null)
        {
            return;
        }

        const string request = """{"id":"tour","machine":"m1","limits":{"maxUnavailable":1,"timeout":"00:01:00"}}""";
        await tour.AskAsync("fleet", $"POST /fleet/v1/x-restarts/a.service {request}");
        const string question = "GET /fleet/v1/x-restarts/a.service?machineID=m1";
        await tour.UntilAsync(async () => await tour.AskAsync("fleet", question) is not null, "fleetd has no restart");
    }

    private static async Task VisitSecretsAsync(Tour tour)
    {
        if (await tour.AskAsync("fleet", "GET /fleet/v1/x-secrets") is null)
        {
            return;
        }

        await tour.AskAllAsync("fleet", """
            POST /fleet/v1/x-secrets/one {"value":"b25l"}
            POST /fleet/v1/x-secrets/two {"value":"dHdv"}
            GET /fleet/v1/x-secrets
            """);
        await tour.RunAsync("fleetctl secret list -o json", Fleetctl);

        // fleetd removes no secret until the aborted deployment is over.
        const string removal = "DELETE /fleet/v1/x-secrets/one";
        await tour.UntilAsync(async () => await tour.AskAsync("fleet", removal) is not null, $"fleetd refuses {removal}");
        await tour.AskAsync("fleet", removal, 409);
        await tour.AskAsync("fleet", "POST /fleet/v1/x-certificates/a.test/retry", 409);
        await tour.AskAsync("fleet", "PUT /fleet/v1/x-maintenance/none", 409);
        await tour.AskAsync("fleet", "DELETE /fleet/v1/x-maintenance/none", 409);
    }

    private static async Task VisitStatusAsync(Tour tour)
    {
        tour.MaxDepth = 0;
        if (await tour.AskAsync("fleet", "GET /fleet/v1/x-operations") is not null)
        {
            const string pace = """{"batch":1,"maxUnavailable":1,"wait":"00:00:01","timeout":"00:01:00"}""";
            await tour.AskAsync("fleet", """POST /fleet/v1/x-operations {"kind":"Rebalance","id":"tour"}""");
            await tour.UntilAsync("{fleet}/fleet/v1/x-operations/rebalance-tour", "Done");
            await tour.AskAllAsync("fleet", $$"""
                GET /fleet/v1/x-operations/rebalance-tour
                POST /fleet/v1/x-operations/rebalance-tour/abort
                POST /fleet/v1/x-secrets {"values":{"three":"b25l"},"pace":{{pace}}}
                """);
        }

        tour.MaxDepth = int.MaxValue;
    }

    private static async Task VisitRollbackAsync(Tour tour)
    {
        if (await tour.AskAsync("fleet", "POST /fleet/v1/x-runs/c.timer/done", 409) is null)
        {
            return;
        }

        await tour.UntilAsync("{fleet}/fleet/v1/x-deployments/1", "Restored");

        // A plan has the names of units as keys. The list of declarations has its fields.
        tour.MaxDepth = 0;
        const string pace = """{"batch":1,"maxUnavailable":1,"wait":"00:00:00","timeout":"00:01:00"}""";
        const string files = """[{"name":"once.service","text":"[Service]\nExecStart=/bin/true\n[X-Fleet]\nOnce=true\n"}]""";
        await tour.AskAsync("fleet", $$"""POST /fleet/v1/x-deployments {"files":{{files}},"pace":{{pace}}}""");
        await tour.UntilAsync("{fleet}/fleet/v1/x-deployments/2", "Done");
        await tour.AskAllAsync("fleet", $$"""
            POST /fleet/v1/x-runs/once.service/done
            POST /fleet/v1/x-deployments/rollback {"files":[],"pace":{{pace}},"undoes":2,"isPruning":true,"isDryRun":true}
            """);
        tour.MaxDepth = int.MaxValue;
    }

    private static async Task VisitRunsAsync(Tour tour)
    {
        if (await tour.AskAsync("fleet", "GET /fleet/v1/x-runs") is null)
        {
            return;
        }

        const string command = """{"section":"Service","name":"ExecStart","value":"/bin/true"}""";
        const string soon = """{"section":"Timer","name":"OnActiveSec","value":"1ms"}""";
        const string later = """{"section":"Timer","name":"OnActiveSec","value":"1d"}""";
        const string once = """{"section":"X-Fleet","name":"Once","value":"true"}""";
        await tour.AskAllAsync("fleet", $$"""
            PUT /fleet/v1/units/c.service {"desiredState":"loaded","options":[{{command}}]}
            PUT /fleet/v1/units/c.timer {"desiredState":"launched","options":[{{soon}},{{later}},{{once}}]}
            """);
        await tour.UntilAsync("{fleet}/fleet/v1/x-runs", "Succeeded");
        await tour.UntilAsync("{fleet}/fleet/v1/x-runs", "\"next\"");
        await tour.AskAsync("fleet", "GET /fleet/v1/x-runs?unitName=c.timer");
        await tour.RunAsync("fleetctl list-timers -o json", Fleetctl);
    }

    private static async Task VisitDataAsync(Tour tour)
    {
        if (await tour.AskAsync("fleet", "GET /fleet/v1/x-data/notices") is null)
        {
            return;
        }

        const string strict = """{"section":"X-Fleet","name":"Sticky","value":"strict"}""";
        await tour.AskAsync("fleet", $$"""PUT /fleet/v1/units/d.service {"desiredState":"loaded","options":[{{Command}},{{strict}}]}""");
        await tour.UntilAsync("{fleet}/fleet/v1/x-data", "current");
        await tour.RunAsync("fleetctl data list -o json", Fleetctl);
        await tour.AskAllAsync("fleet", """
            GET /fleet/v1/x-data
            GET /fleet/v1/x-data/presence
            GET /fleet/v1/x-data/sizes
            GET /fleet/v1/x-data/backups
            POST /fleet/v1/x-data/use {"unit":"d.service","machineId":"m1"}
            DELETE /fleet/v1/units/d.service
            """);
        await tour.UntilAsync("{fleet}/fleet/v1/x-data", "\"inUse\":false");
        await tour.AskAsync("fleet", """POST /fleet/v1/x-data/forget {"name":"d.service"}""");
    }
}
