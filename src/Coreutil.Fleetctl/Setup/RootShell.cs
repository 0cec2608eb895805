using System.Diagnostics;
using System.Globalization;
using System.Text;
using System.Threading.Channels;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Tasks;
using Coreutil.Fleetctl.Ssh;

namespace Coreutil.Fleetctl.Setup;

/// <summary>A step has ended with an error. Its messages have been shown.</summary>
internal sealed class StepException(string message) : Exception(message);

/// <summary>
/// One login in which root's shell runs the functions of host-steps.sh, one after the other. A firewall may allow only a few logins a
/// minute, so all steps share it. Each step ends with a mark on both streams, which also ends the greeting of a login shell.
/// </summary>
internal sealed class RootShell : IDisposable
{
    private const string Mark = "fleetctl-step-ended";
    private const int NoSudo = 77;

    // Each sudo has its own words for a missing right, so a trial gives that an exit code.
    private const string Start =
        """sh -c '[ "$(id -u)" = 0 ] && exec sh -s; sudo -n sh -c : </dev/null || exit 77; exec sudo -n sh -s'""";

    /// <summary>A master of shared connections may keep stderr open after ssh has ended.</summary>
    private static readonly TimeSpan _lastWords = TimeSpan.FromSeconds(2);

    private readonly SshClient _ssh;
    private readonly Process _process;
    private readonly AppletContext _context;
    private readonly Task _relay;
    private readonly Channel<bool> _errorMarks = Channel.CreateUnbounded<bool>();
    private string _said = "";

    private RootShell(SshClient ssh, AppletContext context)
    {
        (_ssh, _context) = (ssh, context);
        _process = ssh.StartCommand(Start);
        _relay = RelayAsync(_process.StandardError);
    }

    private Stream Input => _process.StandardInput.BaseStream;

    /// <param name="ssh">The caller disposes of it.</param>
    /// <exception cref="SshException">The login or sudo has failed.</exception>
    public static async Task<RootShell> OpenAsync(SshClient ssh, AppletContext context, CancellationToken cancel)
    {
        using var steps = new StreamReader(typeof(RootShell).Assembly.GetManifestResourceStream("host-steps.sh")!);
        string script = await steps.ReadToEndAsync(cancel);
        var shell = new RootShell(ssh, context);
        try
        {
            await shell.SendAsync($"{script}step true", cancel);
            await shell.ReadStepAsync(cancel);
            return shell;
        }
        catch
        {
            shell.Dispose();
            throw;
        }
    }

    /// <summary>Tells why the shell has ended.</summary>
    /// <param name="said">The stderr since the last step.</param>
    public static string Explain(SshSettings settings, int? exitCode, string said)
    {
        var (user, host, port) = settings.Bastion;
        if (exitCode == NoSudo && Says("must have a tty"))
        {
            return $"sudo demands a terminal: log in as root, or add 'Defaults:{user} !requiretty' with visudo";
        }

        if (exitCode == NoSudo)
        {
            return $"{user} cannot use sudo without a password: log in as root, or add '{user} ALL=(ALL) NOPASSWD:ALL' with visudo";
        }

        if (exitCode != SshClient.OwnFailure)
        {
            return "the step has failed: correct what its lines above name";
        }

        if (Says("Host key verification failed"))
        {
            return Says("HAS CHANGED")
                ? "its host key is not the known one: if the host was reinstalled, remove the old key as ssh says above"
                : $"its host key is unknown: confirm it on a terminal, or add it to {settings.KnownHostsFile}";
        }

        if (Says("Permission denied ("))
        {
            return $"ssh could not log in as {user}: check that user's key, or write USER@{host}";
        }

        string limit = Says("Connection refused") ? ". After six logins, 'ufw limit' refuses more until you pause for 30 seconds" : "";
        return $"ssh has no connection: check the name, the network and sshd on port {port}{limit}{SshPenalty.Explain(said)}";

        bool Says(string words) => said.Contains(words, StringComparison.Ordinal);
    }

    /// <summary>Returns the lines of the output.</summary>
    /// <exception cref="StepException">The function has failed.</exception>
    /// <exception cref="SshException">The connection has broken.</exception>
    public async Task<string[]> CallAsync(string[] call, string token, CancellationToken cancel)
    {
        // With the braces, the shell does not run a call that has arrived only in part.
        await SendAsync($"{{ export NODE_TOKEN={ShellWord.Quote(token)}; step {ShellWord.Join(call)}; }}", cancel);
        return await ReadStepAsync(cancel);
    }

    /// <summary>The bytes follow only when the shell has read the call, because it would read ahead into them.</summary>
    /// <exception cref="SshException">The connection has broken, or the host cannot store the file.</exception>
    public async Task UploadAsync(FileStream archive, CancellationToken cancel)
    {
        await SendAsync(string.Create(CultureInfo.InvariantCulture, $"{{ receive {archive.Length}; }}"), cancel);
        await ReadStepAsync(cancel);
        await WriteAsync(archive, cancel);
        await ReadStepAsync(cancel);
    }

    public void Dispose()
    {
        if (!_process.HasExited)
        {
            _process.Kill();
        }

        _process.Dispose();
    }

    private async Task SendAsync(string line, CancellationToken cancel)
    {
        using var text = new MemoryStream(Encoding.UTF8.GetBytes($"{line}\n"));
        await WriteAsync(text, cancel);
    }

    private async Task WriteAsync(Stream bytes, CancellationToken cancel)
    {
        try
        {
            await bytes.CopyToAsync(Input, cancel);
            await Input.FlushAsync(cancel);
        }
        catch (IOException broken)
        {
            // The exit code of ssh tells more than the broken pipe.
            await Waiting.AnyAsync(_context.Time, _lastWords, cancel, _process.WaitForExitAsync(cancel));
            throw _process.HasExited ? await ReadFailureAsync(cancel) : broken;
        }
    }

    private async Task<string[]> ReadStepAsync(CancellationToken cancel)
    {
        var lines = new List<string>();
        while (await _process.StandardOutput.ReadLineAsync(cancel) is { } line)
        {
            if (line.Split(' ') is not [Mark, var exitCode])
            {
                lines.Add(line);
                continue;
            }

            // The messages of this step come before the title of the next one.
            await Waiting.AnyAsync(_context.Time, _lastWords, cancel, _errorMarks.Reader.WaitToReadAsync(cancel).AsTask());
            _errorMarks.Reader.TryRead(out _);
            return exitCode == "0"
                ? [.. lines.Where(one => one.Length > 0)]
                : throw new StepException($"{_ssh.Settings.Bastion.Host}: the step has failed: correct what its lines above name");
        }

        throw await ReadFailureAsync(cancel);
    }

    private async Task<SshException> ReadFailureAsync(CancellationToken cancel)
    {
        await Waiting.AnyAsync(_context.Time, _lastWords, cancel, Task.WhenAll(_process.WaitForExitAsync(cancel), _relay));
        cancel.ThrowIfCancellationRequested();
        int? exitCode = _process.HasExited ? _process.ExitCode : null;

        // An ssh that a signal has ended has lost its connection too.
        string said = Volatile.Read(ref _said);
        string reason = Explain(_ssh.Settings, exitCode > 128 ? SshClient.OwnFailure : exitCode, said);
        return new($"{_ssh.Settings.Bastion.Host}: {reason}") { Said = said };
    }

    private async Task RelayAsync(StreamReader error)
    {
        using (error)
        {
            while (await error.ReadLineAsync() is { } line)
            {
                if (line == Mark)
                {
                    Volatile.Write(ref _said, "");
                    _errorMarks.Writer.TryWrite(true);
                }
                else if (line.Length > 0)
                {
                    Volatile.Write(ref _said, $"{_said}{line}\n");
                    await _context.Error.WriteLineAsync($"  {_ssh.Settings.Bastion.Host} | {line}");
                }
            }
        }
    }
}
