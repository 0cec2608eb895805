using System.Text.RegularExpressions;

namespace Coreutil.FunctionalTests.Fleet;

/// <summary>A running <c>fleetctl dashboard</c>, with the link that it has printed.</summary>
internal sealed record DashboardRun(Daemon Process, string Link) : IAsyncDisposable
{
    public static async Task<DashboardRun> StartAsync(string socket)
    {
        var process = await Daemon.StartAsync(
            Published.Link("fleetctl"), [$"--endpoint=unix://{socket}", "dashboard"], () => Task.FromResult(true));
        try
        {
            await process.UntilAsync(() => Task.FromResult(FindLink().Success), TimeSpan.FromMinutes(1), "dashboard prints no link");
            return new(process, FindLink().Value);
        }
        catch
        {
            await process.DisposeAsync();
            throw;
        }

        Match FindLink() => Regex.Match(process.Log, @"http://\S+token=\w+");
    }

    public ValueTask DisposeAsync() => Process.DisposeAsync();
}
