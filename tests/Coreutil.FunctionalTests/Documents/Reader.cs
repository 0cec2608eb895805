using System.Diagnostics;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Documents;

/// <summary>Types the commands of pages on the hosts that their prompts name, and compares the output. The real output goes to <c>out/pages</c>.</summary>
internal sealed class Reader(HostNetwork network) : IDisposable
{
    private static readonly TimeSpan _longestCommand = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan _longestSlowCommand = TimeSpan.FromMinutes(15);

    private readonly Dictionary<(string User, string Host), LoginShell> _shells = [];
    private readonly Dictionary<LoginShell, Step> _waiting = [];
    private readonly Dictionary<string, string> _ids = [];
    private readonly List<string> _differences = [];
    private readonly List<string> _transcript = [];

    /// <summary>The time for a cluster to reach a state. After a difference the test has failed anyway, and continues only to show the other ones.</summary>
    private TimeSpan Patience => TimeSpan.FromSeconds(_differences.Count == 0 ? 120 : 10);

    /// <param name="path">The page, relative to the root of the project.</param>
    /// <param name="sections">The headings of the sections to follow. None: the whole page.</param>
    public async Task FollowAsync(string path, params string[] sections)
    {
        var steps = Page.Steps(Page.Read(path)).Where(step => !step.NeedsInternet && (sections.Length == 0 || sections.Contains(step.Section))).ToArray();
        Assert.NotEmpty(steps);
        _transcript.Clear();
        foreach (var step in steps)
        {
            await TakeAsync(step);
        }

        foreach (var shell in _waiting.Keys.ToArray())
        {
            await FinishAsync(shell);
        }

        string directory = Directory.CreateDirectory(Path.Combine(Published.Root, "out", "pages")).FullName;
        string staged = Path.Combine(directory, network.Name);
        await File.WriteAllLinesAsync(staged, _transcript);
        File.Move(staged, Path.Combine(directory, string.Join('-', [path, .. sections]).Replace('/', '-') + ".txt"), overwrite: true);
        Assert.True(_differences.Count == 0, $"{path} differs from the real output:\n{string.Join('\n', _differences)}");
    }

    /// <summary>Types a command that no page has, and returns its output. The test fails after another exit code.</summary>
    public async Task<string> RunAsync(string user, string host, string command, int exitCode = 0)
    {
        var shell = await ShellOfAsync(user, host);
        await shell.TypeAsync(command);
        await shell.ReadAsync(LimitOf(command));
        Assert.True(shell.ExitCode == exitCode, $"exit code {shell.ExitCode} on {host}: {command}\n{shell.Output}");
        return shell.Output;
    }

    public void Dispose()
    {
        foreach (var shell in _shells.Values)
        {
            shell.Dispose();
        }
    }

    /// <summary>Vagrant boots machines, a new PostgreSQL copies itself twice after a wait for the archive, and Vendure is large.</summary>
    private static TimeSpan LimitOf(string command)
    {
        bool isSlow = command.StartsWith("vagrant ", StringComparison.Ordinal)
            || command.Contains("examples/postgres", StringComparison.Ordinal)
            || command.Contains("examples/store", StringComparison.Ordinal);
        return isSlow ? _longestSlowCommand : _longestCommand;
    }

    private async Task<LoginShell> ShellOfAsync(string user, string host)
    {
        if (!_shells.TryGetValue((user, host), out var shell))
        {
            bool isFlatcar = host.StartsWith("core-0", StringComparison.Ordinal);
            _shells[(user, host)] = shell = isFlatcar ? await LogInAsync(user, host) : LoginShell.Open(network[host], user);
        }

        return shell;
    }

    /// <summary>The reader reaches the machines of examples/vagrant only with the ssh agent that a page has started.</summary>
    private async Task<LoginShell> LogInAsync(string user, string host)
    {
        string agent = await RunAsync("you", "laptop", "printenv SSH_AUTH_SOCK");
        return LoginShell.OpenOverSsh(network["laptop"], agent.Trim(), $"{user}@172.17.8.10{host[^1]}");
    }

    private async Task TakeAsync(Step step)
    {
        var shell = await ShellOfAsync(step.User, step.Host);
        await FinishAsync(shell);
        string command = _ids.Aggregate(step.Command, (text, id) => text.Replace(id.Key, id.Value, StringComparison.Ordinal));
        await shell.TypeAsync(command);
        if (step.Waits)
        {
            await LeaveWaitingAsync(shell, step);
        }
        else if (step.IsInterrupted)
        {
            await shell.ReadAsync(Patience, output => step.TryMatch(output) is not null);
            Compare(step, shell, exitCode: null);
            await InterruptAsync(shell);
        }
        else
        {
            var waited = Stopwatch.StartNew();
            await shell.ReadAsync(LimitOf(command));
            while (step.IsQuestion && waited.Elapsed < Patience && (shell.ExitCode != step.ExitCode || step.TryMatch(shell.Output) is null))
            {
                await Polling.PauseAsync(waited.Elapsed);
                await shell.TypeAsync(command);
                await shell.ReadAsync(_longestCommand);
            }

            Compare(step, shell, step.ExitCode);
            await InterruptAsync(shell);
        }
    }

    /// <summary>A command that waits prints the output before the first empty line at once. The rest follows while the reader types elsewhere.</summary>
    private async Task LeaveWaitingAsync(LoginShell shell, Step step)
    {
        var beginning = step with { Output = step.Output.Split("\n\n")[0] };
        await shell.ReadAsync(Patience, output => output.EndsWith('\n') && beginning.TryMatch(output) is not null);
        Compare(beginning, shell, exitCode: null);
        _waiting[shell] = step;
    }

    private async Task FinishAsync(LoginShell shell)
    {
        if (_waiting.Remove(shell, out var step))
        {
            await shell.ReadAsync(Patience);
            Compare(step, shell, step.ExitCode);
            await InterruptAsync(shell);
        }
    }

    private static async Task InterruptAsync(LoginShell shell)
    {
        if (shell.ExitCode is null)
        {
            await shell.InterruptAsync();
            await shell.ReadAsync(_longestCommand);
            Assert.True(shell.ExitCode is not null, $"Ctrl-C did not end the command with this output: {shell.Output}");
        }
    }

    private void Compare(Step step, LoginShell shell, int? exitCode)
    {
        _transcript.Add($"[line {step.Line}, exit code {shell.ExitCode}] {step.Host}: {step.Command}\n{shell.Output}".TrimEnd());
        var ids = step.TryMatch(shell.Output);
        if (ids is null || shell.ExitCode != exitCode)
        {
            _differences.Add(_transcript[^1]);
        }

        foreach (var (documented, real) in ids ?? [])
        {
            _ids[documented] = real;
        }
    }
}
