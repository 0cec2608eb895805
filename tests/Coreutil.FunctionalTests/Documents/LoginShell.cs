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
    private readonly char[] _buffer = new char[4096];
    private Task<int>? _reading;
    private string _answer = "";

    public LoginShell(NspawnHost host, string user) =>
        _process = host.Start(["setsid", "setpriv", "--reuid", user, "--regid", user, "--init-groups", "--reset-env", "env", "LANG=C.UTF-8", "bash", "-lc", Loop]);

    /// <summary>The output of the last command so far.</summary>
    public string Output => _answer.Split('\0')[0];

    /// <summary>Null: the last command has not ended.</summary>
    public int? ExitCode => _answer.Split('\0') is [_, var code, _] ? int.Parse(code, CultureInfo.InvariantCulture) : null;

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

    /// <summary>Presses Ctrl-C. The shell is the only child of nsenter, and leads its process group.</summary>
    public Task InterruptAsync() => Published.ShellAsync(string.Create(CultureInfo.InvariantCulture, $"kill -INT -- -$(pgrep -P {_process.Id})"));

    /// <summary>Ends the shell, which would hold up a shutdown, because nsenter stops itself when its child is stopped.</summary>
    public void Dispose()
    {
        _process.StandardInput.BaseStream.Dispose();
        _process.Dispose();
    }
}
