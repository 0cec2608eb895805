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

    [Fact]
    public void The_supervisor_does_not_use_the_frameworks_process_class()
    {
        // System.Diagnostics.Process ends a process that also calls waitid(P_ALL): "Error while reaping child".
        Assert.DoesNotContain(
            Repository.Sources("src/Coreutil.Supervisor").Select(File.ReadAllText),
            text => text.Contains(" Process.Start(", StringComparison.Ordinal) || text.Contains("new Process(", StringComparison.Ordinal));
    }
}
