using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Supplies;

namespace Coreutil.Tests.Fleet.Supplies;

// docs/reference/container-files.md: Notify=healthy, and the output of a failed check.
public sealed class HealthScriptsTests
{
    [Theory]
    [InlineData("running healthy", "exit 0")]
    [InlineData("running starting", "pause|exit 1")]
    [InlineData("running unhealthy", "pause|exit 1")]
    [InlineData("exited healthy", "pause|exit 1")]
    [InlineData("running ", "Notify=healthy needs a health check: add HealthCmd=|exit 1")]
    public async Task Only_a_running_and_healthy_container_completes_its_start(string state, string expected) =>
        Assert.Equal(expected, await RunAsync(HealthScripts.Await, state));

    [Theory]
    [InlineData(0, 7, "HealthCmd= has ended with 7|exit 0")]
    [InlineData(7, 0, "exit 1")]
    public async Task Only_a_failure_of_the_last_check_is_reported(int first, int last, string expected) => Assert.Equal(
        expected, await RunAsync(HealthScripts.Report, $"HealthCmd= has ended with {first}\nHealthCmd= has ended with {last}"));

    /// <summary>The unit's main process ends during the first pause.</summary>
    private static async Task<string> RunAsync(string script, string answer)
    {
        string program = $$"""
            engine() { echo '{{answer}}'; }
            sleep() { echo pause; MAINPID=ended; }
            MAINPID=$$
            ({{script.Replace("$$", "$", StringComparison.Ordinal)}})
            echo exit $?
            """;
        var shell = new EngineClient(ContainerEngine.Docker, ["/bin/sh", "-c", program]);
        return string.Join('|', await shell.RunAsync(["web", "engine"], TestContext.Current.CancellationToken));
    }
}
