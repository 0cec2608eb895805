using System.Diagnostics;
using System.Globalization;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Documents;

/// <summary>The requests that began during one step. A request is lost unless it gets the status 200.</summary>
internal sealed record Tally(string Step, int Sent, int Lost, int SlowestMilliseconds);

/// <summary>Sends orders to the shop with <c>customers.js</c>. It runs on this machine, so it outlasts a reboot of the hosts.</summary>
internal sealed class Customers(HostNetwork network, string url, string host) : IDisposable
{
    private const string Script = "tests/Coreutil.FunctionalTests/Documents/customers.js";

    private const int IntervalMilliseconds = 20;

    private readonly Process _process =
        Published.Start("nsenter", [$"--net=/run/netns/{network.Name}", "node", Script, url, host, $"{IntervalMilliseconds}"]);

    public static async Task ReportAsync(Tally[] tallies, string application)
    {
        string[] lines =
            [.. tallies.Select(step => $"{step.Step}: lost {step.Lost} of {step.Sent}, the slowest took {step.SlowestMilliseconds} ms")];
        Array.ForEach(lines, TestContext.Current.TestOutputHelper!.WriteLine);
        await File.WriteAllLinesAsync(Path.Combine(Published.Root, "out", $"{application}-requests.txt"), lines);
    }

    /// <summary>The next requests count for this step.</summary>
    public Task BeginAsync(string step) => _process.StandardInput.WriteLineAsync(step);

    /// <summary>Waits for the open requests, and returns the steps in their order.</summary>
    public async Task<Tally[]> EndAsync()
    {
        _process.StandardInput.Close();
        string output = await _process.StandardOutput.ReadToEndAsync();
        Assert.Equal("", await _process.StandardError.ReadToEndAsync());
        return
        [
            .. from line in output.Split('\n', StringSplitOptions.RemoveEmptyEntries)
               let fields = line.Split('\t')
               group (IsLost: fields[1] != "200", Time: int.Parse(fields[2], CultureInfo.InvariantCulture)) by fields[0] into step
               select new Tally(step.Key, step.Count(), step.Count(request => request.IsLost), step.Max(request => request.Time)),
        ];
    }

    public void Dispose()
    {
        _process.Kill();
        _process.Dispose();
    }
}
