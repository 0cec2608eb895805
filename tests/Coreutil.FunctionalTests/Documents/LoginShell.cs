using System.Diagnostics;
using System.Globalization;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Documents;

/// <summary>A shell of a user on a host. It keeps its directory and variables between commands.</summary>
internal sealed class LoginShell : IDisposable
{
    /// <summary>A NUL ends each command. The shell answers with the output, and then with the exit code between two NULs.</summary>
    private const string Loop = """cd; exec 2>&1; trap : INT; while IFS= read -r -d '' _typed; do eval "$_typed" </dev/null; printf '\0%s\0' $?; done""";

    private readonly Process _process;
    private readonly Func<Task> _interrupt;
    private readonly char[] _buffer = new char[4096];
    private Task<int>? _reading;
    private string _answer = "";

    private LoginShell(Process process, Func<Task> interrupt) => (_process, _interrupt) = (process, interrupt);

    /// <summary>The output of the last command so far.</summary>
    public string Output => _answer.Split('\0')[0];

    /// <summary>Null: the last command has not ended.</summary>
    public int? ExitCode => _answer.Split('\0') is [_, var code, _] ? int.Parse(code, CultureInfo.InvariantCulture) : null;

    public static LoginShell Open(NspawnHost host, string user)
    {
        var process = host.Start([.. AsUser(user), "LANG=C.UTF-8", "bash", "-lc", Loop]);

        // The shell is the only child of nsenter, and leads its process group.
        string interrupt = string.Create(CultureInfo.InvariantCulture, $"kill -INT -- -$(pgrep -P {process.Id})");
        return new(process, () => Published.ShellAsync(interrupt));
    }

    /// <summary>Logs in as the laptop's user "you" does, and forwards the ssh agent that listens at this socket.</summary>
    public static LoginShell OpenOverSsh(NspawnHost laptop, string agent, string destination)
    {
        string[] ssh = [.. AsUser("you"), $"SSH_AUTH_SOCK={agent}", "ssh", "-A", "-o", "BatchMode=yes", destination];
        string loop = Loop.Replace("'", @"'\''", StringComparison.Ordinal);
        var process = laptop.Start([.. ssh, $"echo $$ >.shell; LANG=C.UTF-8 exec bash -lc '{loop}'"]);
        return new(process, () => laptop.ShellAsync($"{string.Join(' ', ssh)} 'kill -INT -- -$(cat .shell)'"));
    }

    public Task TypeAsync(string command)
    {
        _answer = "";
        return _process.StandardInput.WriteAsync(command + '\0');
    }

    /// <summary>Reads until the command has ended, its output is enough, or the time is over.</summary>
    public async Task ReadAsync(TimeSpan limit, Func<string, bool>? isEnough = null)
    {
        var late = Task.Delay(limit);
        while (ExitCode is null && isEnough?.Invoke(Output) != true)
        {
            _reading ??= _process.StandardOutput.ReadAsync(_buffer, 0, _buffer.Length);
            if (await Task.WhenAny(late, _reading) == late || await _reading is not (> 0 and int count))
            {
                return;
            }

            _answer += new string(_buffer, 0, count);
            _reading = null;
        }
    }

    /// <summary>Presses Ctrl-C.</summary>
    public Task InterruptAsync() => _interrupt();

    /// <summary>Ends the shell, which would hold up a shutdown, because nsenter stops itself when its child is stopped.</summary>
    public void Dispose()
    {
        _process.StandardInput.BaseStream.Dispose();
        _process.Dispose();
    }

    private static string[] AsUser(string user) =>
        ["setsid", "setpriv", "--reuid", user, "--regid", user, "--init-groups", "--reset-env", "env"];
}
