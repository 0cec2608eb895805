using System.Diagnostics;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Tasks;

namespace Coreutil.Fleetctl.Ssh;

/// <summary>
/// The ssh of a tunnel. Its stderr is passed on, and the end of it is kept, because ssh has one exit code for all its failures.
/// </summary>
internal sealed class TunnelProcess : IDisposable
{
    private const int Kept = 4096;
    private const int CommandNotFound = 127;

    /// <summary>A master of shared connections may keep stderr open after ssh has ended.</summary>
    private static readonly TimeSpan _lastWords = TimeSpan.FromSeconds(2);

    private readonly Process _process;
    private readonly SshSettings _settings;
    private readonly AppletContext _context;
    private readonly string _target;
    private readonly Task _relay;
    private string _said = "";

    /// <param name="target">The socket or the address that the tunnel leads to.</param>
    public TunnelProcess(Process process, SshSettings settings, string target, AppletContext context)
    {
        (_process, _settings, _target, _context) = (process, settings, target, context);
        (Input, Output) = (process.StandardInput.BaseStream, process.StandardOutput.BaseStream);
        _relay = RelayAsync(process.StandardError);
    }

    public Stream Input { get; }

    public Stream Output { get; }

    public bool HasEnded => _process.HasExited;

    /// <summary>Tells why a tunnel has ended before it carried an answer.</summary>
    /// <param name="exitCode">Null if ssh still runs.</param>
    /// <param name="said">The stderr of ssh, which includes that of the remote fleetctl.</param>
    public static string Explain(SshSettings settings, string target, int? exitCode, string said)
    {
        var (user, host, _) = settings.Bastion;
        if (Says("Permission denied (") || Says("Too many authentication failures"))
        {
            return $"ssh could not log in to {host} as {user}: check that user's key, or name another one with --tunnel USER@{host}";
        }

        if (Says("Failed dialing remote address") && Says("permission denied"))
        {
            string shared = settings.Bastion.IsShared ? $", and end the shared login with 'ssh -O exit {user}@{host}'" : "";
            return $"{user} may not use {target} on {host}: add the user to the socket's group ('coreutil setup --group'){shared}";
        }

        if (Says("Failed dialing remote address") || Says("stdio forwarding failed"))
        {
            return $"ssh has logged in to {host}, but cannot reach {target} from there: start fleetd, or correct --endpoint";
        }

        return exitCode switch
        {
            CommandNotFound => $"ssh has logged in to {host}, but {user} has no fleetctl in PATH there, nor in /opt/bin",
            SshClient.OwnFailure => $"ssh could not connect to {host}: see its message above, and check --tunnel{SshPenalty.Explain(said)}",
            _ => $"the tunnel to {target} on {host} has closed without an answer",
        };

        bool Says(string words) => said.Contains(words, StringComparison.OrdinalIgnoreCase);
    }

    /// <summary>Waits for the end of ssh, and returns its cause.</summary>
    public async Task<SshException> ReadFailureAsync(CancellationToken cancel)
    {
        await Waiting.AnyAsync(_context.Time, _lastWords, cancel, Task.WhenAll(_process.WaitForExitAsync(cancel), _relay));
        string said = Volatile.Read(ref _said);
        return new(Explain(_settings, _target, HasEnded ? _process.ExitCode : null, said)) { Said = said };
    }

    public void Dispose()
    {
        if (!_process.HasExited)
        {
            _process.Kill();
        }

        _process.Dispose();
    }

    /// <summary>Passes on pieces and not lines, because the question about a host key has no line end.</summary>
    private async Task RelayAsync(StreamReader error)
    {
        using (error)
        {
            char[] buffer = new char[Kept];
            for (int count; (count = await error.ReadAsync(buffer)) > 0;)
            {
                string piece = new(buffer, 0, count);
                string said = _said + piece;
                Volatile.Write(ref _said, said[Math.Max(0, said.Length - Kept)..]);
                await _context.Error.WriteAsync(piece);
                await _context.Error.FlushAsync();
            }
        }
    }
}
