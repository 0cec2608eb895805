using System.Net;
using System.Net.Sockets;
using Coreutil.Supervisor;
using Coreutil.Supervisor.Loading;

namespace Coreutil.Tests.Supervisor;

/// <summary>
/// A node that is stopped while it starts unitd asks that unitd to shut down, which works only once it listens. A shell script stands for
/// the slow unitd, and the test opens its socket.
/// </summary>
public sealed class StartingUnitdTests : IDisposable
{
    private readonly CancellationTokenSource _stop = new();
    private readonly UnitdOptions _options = new()
    {
        StateDirectory = Directory.CreateTempSubdirectory("coreutil-").FullName,
        Address = IPAddress.Loopback,
    };

    private string Script => Path.Combine(_options.StateDirectory, "unitd.sh");

    private string Started => Path.Combine(_options.StateDirectory, "started");

    public void Dispose()
    {
        _stop.Dispose();
        Directory.Delete(_options.StateDirectory, recursive: true);
    }

    [Fact]
    public async Task A_cancelled_start_waits_until_unitd_listens()
    {
        var starting = await StartAndCancelAsync();
        await Task.Delay(200, TestContext.Current.CancellationToken);
        Assert.False(starting.IsCompleted);

        using var listener = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        listener.Bind(new UnixDomainSocketEndPoint(_options.SocketPath));
        listener.Listen();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => starting.Soon());
    }

    [Fact]
    public async Task A_cancelled_start_does_not_wait_for_a_unitd_that_has_ended()
    {
        var starting = await StartAndCancelAsync();

        File.Delete(Started);

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => starting.Soon());
    }

    /// <summary>The script runs until its mark is deleted. The clock stands still, so no timeout can end the start.</summary>
    private async Task<Task> StartAndCancelAsync()
    {
        File.WriteAllText(Script, $": > '{Started}'; while [ -e '{Started}' ]; do sleep 0.02; done");
        var starting = UnitdClient.EnsureRunningAsync(_options, "/bin/sh", Script, new StandingStopwatch(), _stop.Token);
        while (!File.Exists(Started) && !starting.IsCompleted)
        {
            await Task.Delay(10, TestContext.Current.CancellationToken);
        }

        await _stop.CancelAsync();
        return starting;
    }

    private sealed class StandingStopwatch : TimeProvider
    {
        public override long GetTimestamp() => 0;
    }
}
