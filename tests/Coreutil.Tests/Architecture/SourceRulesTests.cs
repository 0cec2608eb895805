namespace Coreutil.Tests.Architecture;

// Rules that no analyzer checks: which files may use the process, the clock and the console.
public sealed class SourceRulesTests
{
    [Theory]
    [InlineData("Console.", "src/Coreutil.Core/CommandLine/StandardStreams.cs")]
    [InlineData("DateTime.Now", "")]
    [InlineData("DateTime.UtcNow", "")]
    [InlineData("DateTime.Today", "")]
    [InlineData("DateTimeOffset.Now", "")]
    [InlineData("DateTimeOffset.UtcNow", "")]
    [InlineData("TimeProvider.System.GetUtcNow", "")]
    [InlineData("TimeProvider.System.GetLocalNow", "")]
    [InlineData("Thread.Sleep(", "")]
    [InlineData("Environment.Exit(", "src/Coreutil.Core/CommandLine/StopSignals.cs")]
    [InlineData("DangerousDisablePathAndQueryCanonicalization", "src/Coreutil.Core/Net/RequestTarget.cs")]
    [InlineData("SslStreamCertificateContext.Create(", "src/Coreutil.Core/Tls/SentChain.cs")]
    [InlineData("using static System.", "")] // It would hide the calls above from this search.
    [InlineData("#region", "")]
    public void A_restricted_call_occurs_only_in_its_allowed_file(string word, string allowedFile)
    {
        string[] offenders = [.. Repository.Sources("src")
            .Where(path => File.ReadAllText(path).Contains(word, StringComparison.Ordinal))
            .Select(path => Path.GetRelativePath(Repository.Root, path))
            .Where(path => path != allowedFile)];

        Assert.Empty(offenders);
    }

    // A helper program that hangs would hang its caller, so all others run through Launcher, which demands a deadline.
    [Fact]
    public void Only_the_launcher_starts_helper_programs()
    {
        string[] starts = ["ProcessStartInfo", "Process.Start(", "new Process(", "ProgramStart.", "PosixSpawn.TryStart("];
        string[] launcher = ["Launcher.cs", "ProgramStart.cs"];
        string[] ofUsers =
        [
            "ChildProgram.cs", "DefaultBrowser.cs", "JournalLines.cs", "LocalCommand.cs", "RunningCommand.cs", "ShellCommand.cs",
            "SshClient.cs", "WatchPrograms.cs",
        ];
        string[] ofUnits = ["Coreutil.DockerAttach/Program.cs", "Spawner.cs"];
        string[] daemons = ["DetachedProcess.cs", "GuardProcess.cs", "PodmanService.cs", "UnitdClient.cs"];
        string[] allowed = [.. launcher, .. ofUsers, .. ofUnits, .. daemons];

        var starters = Repository.Sources("src").Where(path => starts.Any(File.ReadAllText(path).Contains))
            .Select(path => Array.Find(allowed, name => path.EndsWith($"/{name}", StringComparison.Ordinal)) ?? path);

        Assert.Equal(allowed.Order(), starters.Order());
    }

    [Fact]
    public void The_supervisor_does_not_use_the_frameworks_process_class()
    {
        // System.Diagnostics.Process ends a process that also calls waitid(P_ALL): "Error while reaping child".
        Assert.DoesNotContain(
            Repository.Sources("src/Coreutil.Supervisor").Select(File.ReadAllText),
            text => text.Contains(" Process.Start(", StringComparison.Ordinal) || text.Contains("new Process(", StringComparison.Ordinal));
    }
}
