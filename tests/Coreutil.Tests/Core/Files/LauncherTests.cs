using System.ComponentModel;
using System.Diagnostics;
using System.Globalization;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;

namespace Coreutil.Tests.Core.Files;

// docs/reference/limits.md, "Helper programs".
public sealed class LauncherTests
{
    private static readonly Launcher _shell = new("/bin/sh", Eventually.Timeout);
    private readonly TaskCompletionSource<int> _child = new(TaskCreationOptions.RunContinuationsAsynchronously);

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_program_gets_its_input_and_surroundings_and_returns_its_texts_and_exit_code()
    {
        var shell = _shell.WithInput("in"u8.ToArray()) with { Directory = "/proc", Variables = [new("WORD", "w")] };

        var text = await shell.CaptureAsync(["-c", "echo $(cat) $WORD $PWD; echo no >&2; exit 3"], Cancel);

        Assert.Equal(new(3, "in w /proc\n", "no\n"), text);
    }

    [Fact]
    public async Task A_program_need_not_read_its_input() =>
        Assert.Equal(0, (await _shell.WithInput(new byte[1 << 20]).RunAsync(["-c", "exit"], Cancel)).ExitCode);

    [Fact]
    public async Task The_deadline_kills_the_program_and_its_error_names_the_program_and_the_limit()
    {
        var sleep = new Launcher("sleep", TimeSpan.FromSeconds(0.1)) { Guard = NoteAsync };

        var failure = await Assert.ThrowsAsync<IOException>(() => sleep.RunAsync(["100"], Cancel).Soon());

        Assert.StartsWith("sleep has not finished within 0.1 seconds", failure.Message, StringComparison.Ordinal);
        await UntilChildEndsAsync();

        Task NoteAsync(int pid, CancellationToken stop)
        {
            _child.SetResult(pid);
            return Task.Delay(Timeout.InfiniteTimeSpan, stop);
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_cancellation_or_the_guard_kills_the_descendants_too(bool isGuard)
    {
        using var stop = new CancellationTokenSource();
        var shell = _shell with { ReadOutput = ReadChildAsync, Guard = GuardAsync };

        var failure = await Record.ExceptionAsync(() => shell.RunAsync(["-c", "sleep 100 & echo $!; wait"], stop.Token));

        Assert.IsType(isGuard ? typeof(InvalidDataException) : typeof(OperationCanceledException), failure);
        await UntilChildEndsAsync();

        async Task GuardAsync(int pid, CancellationToken ended)
        {
            await _child.Task;
            if (isGuard)
            {
                throw new InvalidDataException();
            }

            await stop.CancelAsync();
            await Task.Delay(Timeout.InfiniteTimeSpan, ended);
        }
    }

    [Fact]
    public async Task A_pipe_that_a_grandchild_holds_does_not_outlast_the_deadline()
    {
        var shell = _shell with { Deadline = TimeSpan.FromSeconds(1), ReadOutput = ReadChildAsync };

        var failure = await Assert.ThrowsAsync<IOException>(() => shell.RunAsync(["-c", "sleep 100 & echo $!"], Cancel).Soon());

        Assert.IsType<TimeoutException>(failure.InnerException);
        if (_child.Task.IsCompleted && IsRunning(await _child.Task))
        {
            using var orphan = Process.GetProcessById(await _child.Task);
            orphan.Kill();
        }
    }

    [Fact]
    public async Task A_reader_that_fails_blocks_no_program_and_counts_only_if_the_program_succeeds()
    {
        const string Print = "head -c 1000000 /dev/zero";
        var shell = _shell with { ReadOutput = (_, _) => throw new InvalidDataException() };

        await Assert.ThrowsAsync<InvalidDataException>(() => shell.RunAsync(["-c", Print], Cancel));
        Assert.True(await shell.RunAsync(["-c", $"{Print}; exit 2"], Cancel) is (2, InvalidDataException));
    }

    [Fact]
    public async Task A_missing_program_is_named_with_the_remedy()
    {
        var missing = new Launcher("no-such-program", Eventually.Timeout) { Remedy = "install it" };

        var failure = await Assert.ThrowsAsync<IOException>(() => missing.RunAsync([], Cancel));

        Assert.Matches("^cannot run no-such-program .*: install it$", failure.Message);
        Assert.IsType<Win32Exception>(failure.InnerException);
    }

    [Fact]
    public Task An_endless_deadline_is_refused() =>
        Assert.ThrowsAsync<ArgumentOutOfRangeException>(() => new Launcher("true", Timeout.InfiniteTimeSpan).RunAsync([], Cancel));

    private static bool IsRunning(int pid) =>
        SmallFile.TryReadText($"/proc/{pid}/stat") is { } stat && !stat.Contains(") Z ", StringComparison.Ordinal);

    private async Task ReadChildAsync(StreamReader output, CancellationToken cancel) =>
        _child.SetResult(int.Parse((await output.ReadLineAsync(cancel))!, CultureInfo.InvariantCulture));

    private async Task UntilChildEndsAsync()
    {
        int pid = await _child.Task;
        await Eventually.IsTrueAsync(() => !IsRunning(pid), "the process still runs");
    }
}
