using System.Net;
using System.Runtime.InteropServices;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Routes;

/// <summary>
/// Debian's web servers with their default settings lose no request behind an ingress (docs/reference/ingress.md). Each has a host of
/// its own, where the proxy connects from 10.0.0.1, and not from the loopback address that the servers trust anyway.
/// </summary>
public sealed class OrdinaryProgramTests
{
    private static ITestOutputHelper Output => TestContext.Current.TestOutputHelper!;

    // The programs share a test, because they mostly sleep.
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [Repetitions]
    public async Task A_deployment_loses_no_request_of_ten_seconds_beside_an_event_stream(int instances)
    {
        Repetition.LeaveToLongRun(when: instances == 2);
        WebProgram[] programs = [WebProgram.Node, WebProgram.Gunicorn, WebProgram.Uvicorn, WebProgram.Php];

        await Task.WhenAll(programs.Select(program => DeployUnderRequestsAsync(program, instances)));
    }

    [Fact]
    [Lengthy]
    public async Task Django_in_production_accepts_its_form_also_while_the_checks_wait_in_the_queue()
    {
        await using var network = await HostNetwork.StartAsync(root: NspawnHost.WebRoot);
        await using var site = await StartSiteAsync(network);
        await site.Host.ShellAsync("cd /srv/programs && python3 -m django check --deploy --fail-level WARNING --settings django_settings");
        await site.StartAsync(WebProgram.Gunicorn, instances: 2);
        using var client = site.CreateClient(HttpVersion.Version11);
        await using var visitors = new Visitors(client, await client.GetStringAsync("/form"));
        using var withoutToken = await client.PostAsync("/work?seconds=0", content: null);

        for (int visitor = 0; visitor < 40; visitor++)
        {
            visitors.Add(seconds: 1);
        }

        // The load goes on for a while after both instances have failed their checks.
        await site.Host.UntilAsync("coreutil fleetctl status -o json | grep -E '\"healthy\": ?0'");
        await Task.Delay(TimeSpan.FromSeconds(5));
        await visitors.StopAsync();

        Output.WriteLine($"busy gunicorn: {visitors.Summarize()}");
        Assert.Empty(visitors.Failures);
        Assert.Contains("POST 200", visitors.Successes);
        Assert.Equal(HttpStatusCode.Forbidden, withoutToken.StatusCode);
    }

    private static async Task DeployUnderRequestsAsync(WebProgram program, int instances)
    {
        await using var network = await HostNetwork.StartAsync(root: NspawnHost.WebRoot);
        await using var site = await StartSiteAsync(network);
        await site.StartAsync(program, instances);
        using var client = site.CreateClient(HttpVersion.Version20);
        await using var visitors = new Visitors(client, await client.GetStringAsync("/form"));
        await visitors.AddListenerAsync();

        // A serial program gets only as much as it can finish within a drain. The others get requests of every age.
        int count = program.IsSerial ? instances : 10;
        for (int visitor = 0; visitor < count; visitor++)
        {
            visitors.Add(seconds: 10);
            await Task.Delay(TimeSpan.FromSeconds(1));
        }

        var deployment = await site.DeployAsync(program.Unit("second", instances));
        await visitors.StopAsync();

        Output.WriteLine($"{instances} x {program.Name}: {visitors.Summarize()}\n{deployment.Output}{deployment.Error}");
        deployment.Of($"the second deployment of {program.Name}");
        Assert.Empty(visitors.Failures);
        Assert.Contains("GET 200", visitors.Successes);
        Assert.Contains("POST 200", visitors.Successes);
        Assert.Equal("second GET https ", await client.GetStringAsync("/work?seconds=0"));
    }

    /// <summary>The host gets the program's whole directory and the .NET runtime, so the managed build works too.</summary>
    private static async Task<ProgramSite> StartSiteAsync(HostNetwork network)
    {
        string program = File.ResolveLinkTarget(Published.Binary, returnFinalTarget: true)?.FullName ?? Published.Binary;
        string runtime = Path.GetFullPath($"{RuntimeEnvironment.GetRuntimeDirectory()}/../../..");
        string[] binds = [$"{Path.GetDirectoryName(program)}:/opt/coreutil", $"{runtime}:/usr/share/dotnet", WebProgram.Bind];
        var host = await network.BootAsync(1, binds: binds);
        await host.ShellAsync($"""
            set -e
            ln -s /opt/coreutil/coreutil /usr/bin/
            ln -s /srv/node/fleet.sock /run/
            systemd-run coreutil node --data-dir /srv/node --address {network.AddressOf(1)} --ingress
            """);
        await host.UntilAsync($"test -S /run/fleet.sock && coreutil fleetctl list-machines | grep -F {network.AddressOf(1)}");
        return await ProgramSite.OpenAsync(network);
    }
}
