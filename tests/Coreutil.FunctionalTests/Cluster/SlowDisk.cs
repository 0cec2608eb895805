using System.Diagnostics;
using System.Globalization;

namespace Coreutil.FunctionalTests.Cluster;

/// <summary>Makes each sync of a running member slower, until this object is disposed. strace delays the system call.</summary>
internal sealed class SlowDisk : IAsyncDisposable
{
    private readonly Process _strace;

    private SlowDisk(Process strace) => _strace = strace;

    public static void SkipUnlessPossible() =>
        Assert.SkipUnless(File.Exists("/usr/bin/strace"), "the command strace (package strace) is not here");

    public static async Task<SlowDisk> OfAsync(ClusterMember member, TimeSpan delay)
    {
        string microseconds = ((long)delay.TotalMicroseconds).ToString(CultureInfo.InvariantCulture);
        var strace = Published.Start("/usr/bin/strace", [
            "-f", "-o", "/dev/null", "-p", member.ProcessId.ToString(CultureInfo.InvariantCulture),
            "-e", "trace=fdatasync,fsync", "-e", $"inject=fdatasync,fsync:delay_enter={microseconds}",
        ]);
        string? line = await strace.StandardError.ReadLineAsync();
        Assert.True(line?.Contains("attached", StringComparison.Ordinal), $"strace cannot hold up the disk of {member.Name}: {line}");
        return new SlowDisk(strace);
    }

    public async ValueTask DisposeAsync()
    {
        _strace.Kill();
        await _strace.WaitForExitAsync();
        _strace.Dispose();
    }
}
