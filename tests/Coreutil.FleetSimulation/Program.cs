using System.Diagnostics;
using System.Globalization;
using Coreutil.FleetSimulation;
using Coreutil.Tests.Shared;

// usage: Coreutil.FleetSimulation COREUTIL MACHINES UNITS [IDLE-SECONDS [page | announced] | realistic | engine]
// The binary may also be the path of another etcd.
if (args is not [var binary, var machines, var units, ..])
{
    Console.Error.WriteLine(
        "usage: Coreutil.FleetSimulation COREUTIL-BINARY MACHINES UNITS [IDLE-SECONDS [page | announced] | realistic | engine]");
    return 2;
}

string data = Directory.CreateTempSubdirectory("fleet-simulation-etcd-").FullName;
string client = $"http://127.0.0.1:{FreePorts.Next()}";
string peer = $"http://127.0.0.1:{FreePorts.Next()}";
string[] arguments =
[
    .. Path.GetFileName(binary) == "etcd" ? (string[])[] : ["etcd"], "--name", "m", "--data-dir", data, "--listen-client-urls", client, "--advertise-client-urls", client,
    "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", $"m={peer}",
];
using var etcd = Process.Start(new ProcessStartInfo(binary, arguments) { RedirectStandardError = true })!;
etcd.ErrorDataReceived += (_, _) => { };
etcd.BeginErrorReadLine();
try
{
    using var http = new HttpClient();
    for (int attempt = 0; attempt < 100; attempt++)
    {
        try
        {
            (await http.GetAsync(new Uri($"{client}/health"))).EnsureSuccessStatusCode();
            break;
        }
        catch (HttpRequestException)
        {
            await Task.Delay(100);
        }
    }

    using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(15));
    await using var store = new Store(new(client));
    await using var simulation = new Simulation(store, Number(machines), Number(units), Report);
    await (args[3..] switch
    {
        ["realistic"] => simulation.RunRealisticAsync(limit.Token),
        ["engine"] => new EngineCost(store, Number(machines), Number(units), Report).RunAsync(limit.Token),
        [var seconds, "announced"] =>
            simulation.RunAnnouncedAsync(new(store, Report), TimeSpan.FromSeconds(Number(seconds)), limit.Token),
        var idle => simulation.RunAsync(TimeSpan.FromSeconds(Number(idle.FirstOrDefault("30"))), idle is [_, "page"], limit.Token),
    });
    return 0;
}
finally
{
    etcd.Kill();
    await etcd.WaitForExitAsync();
    Directory.Delete(data, recursive: true);
}

static void Report(string what, double value) => Console.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{what}: {value:0.##}"));

static int Number(string text) => int.Parse(text, CultureInfo.InvariantCulture);
