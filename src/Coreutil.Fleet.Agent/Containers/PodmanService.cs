using System.Diagnostics;
using System.Net.Sockets;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Core.Net;

namespace Coreutil.Fleet.Containers;

/// <summary>
/// Runs <c>podman system service</c> on a private socket while somebody connects to it. Podman has no daemon, and its podman.socket is off
/// on many systems and needs systemd. The service only reads the store that all calls of podman share, so no container depends on it.
/// </summary>
internal sealed class PodmanService(string program, TimeProvider time) : IDisposable
{
    public const string Description = "the socket of \"podman system service\"";

    /// <summary>The service ends when it has had no request for these seconds, so it does not outlive a fleetd that was killed.</summary>
    private const string IdleLimit = "--time=10";

    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(50);

    private readonly Lock _gate = new();
    private Run? _run;
    private bool _isDisposed;

    /// <summary>Starts the service unless it runs, and waits until it listens.</summary>
    /// <exception cref="IOException">The service cannot start, or has ended.</exception>
    public async ValueTask<Stream> ConnectAsync(CancellationToken cancel)
    {
        var run = EnsureRunning();
        while (!run.Ending.IsCompleted)
        {
            try
            {
                return await UnixSocket.ConnectAsync(run.Socket, cancel);
            }
            catch (SocketException)
            {
                await Task.Delay(_pause, time, cancel);
            }
        }

        throw new IOException(await run.Ending);
    }

    public void Dispose()
    {
        lock (_gate)
        {
            _isDisposed = true;
            if (_run is { } run)
            {
                End(run);
            }

            _run = null;
        }
    }

    private Run EnsureRunning()
    {
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            if (_run is { Ending.IsCompleted: true } ended)
            {
                _run = null;
                End(ended);
            }

            return _run ??= Start();
        }
    }

    private Run Start()
    {
        // Only the owner can enter a temporary directory. Whoever reaches the socket can run any container.
        string directory = Directory.CreateTempSubdirectory("fleetd-podman-").FullName;
        string socket = Path.Combine(directory, "podman.sock");
        var start = ProgramStart.OutsideUnit(program, ["system", "service", IdleLimit, $"unix://{socket}"]);
        start.RedirectStandardError = true;
        var process = start.Start(failure =>
        {
            Directory.Delete(directory);
            return new IOException($"cannot run {program}: {failure.Message}: install it in a directory of fleetd's PATH");
        });
        return new(process, socket, DescribeEndAsync(process));
    }

    private static async Task<string> DescribeEndAsync(Process process)
    {
        using var errors = process.StandardError;
        string last = "no message";
        while (await errors.ReadLineAsync(CancellationToken.None) is { } line)
        {
            last = string.IsNullOrWhiteSpace(line) ? last : line;
        }

        return $"it ended: {last}";
    }

    private static void End(Run run)
    {
        if (!run.Process.HasExited)
        {
            _ = LibC.Kill(run.Process.Id, LibC.SignalTerminate);
        }

        run.Process.Dispose();
        try
        {
            File.Delete(run.Socket);
            Directory.Delete(Path.GetDirectoryName(run.Socket)!);
        }
        catch (IOException)
        {
            // A cleaner of temporary files has removed the directory, or will do so.
        }
    }

    /// <param name="Process">The process of the service.</param>
    /// <param name="Socket">The path of its socket, in a directory of its own.</param>
    /// <param name="Ending">Completes when the process has ended, with the reason.</param>
    private sealed record Run(Process Process, string Socket, Task<string> Ending);
}
