using System.Buffers.Binary;
using System.Runtime.InteropServices;
using Coreutil.Core.CommandLine;

namespace Coreutil.DockerAttach;

/// <summary>Starts a container, gives it the signals of this process, and takes its output and its exit code.</summary>
internal sealed class AttachedContainer(string socketPath, string name)
{
    private const int EngineFailure = 125;
    private const int NotExecutable = 126;
    private const int LastSignal = 64;

    /// <summary>
    /// KILL and STOP cannot be caught. Docker's client also keeps PIPE, CHLD and URG. The others belong to the runtime: ILL, TRAP, BUS, FPE
    /// and SEGV report its faults, and 32 to 34 control its threads.
    /// </summary>
    private static ReadOnlySpan<int> KeptSignals => [9, 19, 13, 17, 23, 4, 5, 7, 8, 11, 32, 33, 34];

    /// <summary>Returns the exit code of <c>docker run</c> for a refused start. The client also has only the words to go by.</summary>
    public static int ExitCodeOfRun(string reason)
    {
        if (Says("executable file not found") || Says("no such file or directory"))
        {
            return ExitCode.NotFound;
        }

        return Says("permission denied") || Says("is a directory") ? NotExecutable : EngineFailure;

        bool Says(string words) => reason.Contains(words, StringComparison.Ordinal);
    }

    /// <summary>Returns the exit code, or null if Docker refuses to attach. The container has not been started then.</summary>
    public int? TryRun(Func<string, int> exitCodeOfRefusal)
    {
        // Both requests precede the start, so that the first line and the quickest exit are seen.
        using var output = TryPost("attach?stream=1&stdout=1&stderr=1");
        using var exit = TryPost("wait?condition=next-exit");
        if (output is not { IsSuccess: true } || exit is not { IsSuccess: true })
        {
            return null;
        }

        var forwarding = ForwardSignals();
        using var start = TryPost("start");
        if (start is not { IsSuccess: true })
        {
            string reason = start?.ReadMember("message") ?? "the connection has ended";
            StandardStreams.OpenError().WriteLine($"docker: Error response from daemon: {reason}.");
            return exitCodeOfRefusal(reason);
        }

        CopyOutput(output.Body);
        bool hasExited = int.TryParse(exit.ReadMember("StatusCode"), out int code) && code >= 0;
        GC.KeepAlive(forwarding);
        if (!hasExited)
        {
            StandardStreams.OpenError().WriteLine("docker: error waiting for container: dockerd gave no exit code, so see its log");
            return EngineFailure;
        }

        return code;
    }

    /// <summary>A frame begins with the number of its descriptor, three zeros, and its length.</summary>
    private static void CopyOutput(Stream frames)
    {
        using var output = StandardStreams.OpenOutputBytes();
        using var error = StandardStreams.OpenErrorBytes();
        Span<byte> header = stackalloc byte[8];
        Span<byte> buffer = stackalloc byte[32 * 1024];
        try
        {
            while (frames.ReadAtLeast(header, header.Length, throwOnEndOfStream: false) == header.Length)
            {
                for (int rest = BinaryPrimitives.ReadInt32BigEndian(header[4..]); rest > 0; rest -= buffer.Length)
                {
                    var part = buffer[..Math.Min(rest, buffer.Length)];
                    frames.ReadExactly(part);
                    (header[0] == 1 ? output : error).Write(part);
                }
            }
        }
        catch (IOException)
        {
            // Docker has ended, or the log's disk is full. A stream that stayed open without a reader would block the container.
            frames.Dispose();
        }
    }

    private List<PosixSignalRegistration> ForwardSignals()
    {
        var signals = Enumerable.Range(1, LastSignal).Where(signal => !KeptSignals.Contains(signal));
        return [.. signals.Select(signal => PosixSignalRegistration.Create((PosixSignal)signal, Forward))];

        void Forward(PosixSignalContext received)
        {
            received.Cancel = true;
            TryPost($"kill?signal={(int)received.Signal}")?.Dispose();
        }
    }

    private DockerReply? TryPost(string action) => DockerReply.TryPost(socketPath, $"/containers/{name}/{action}");
}
