using System.Text;
using Coreutil.Core.Linux;
using Coreutil.Core.Terminals;
using Microsoft.Win32.SafeHandles;

namespace Coreutil.Tests.Core.Terminals;

// pty(7). The test takes the place of the program in the terminal.
public sealed class PseudoTerminalTests : IDisposable
{
    private const int NotControlling = 0x100;

    private readonly PseudoTerminal _terminal = new(new(Rows: 24, Columns: 80));
    private readonly int _descriptor;
    private readonly FileStream _program;

    public PseudoTerminalTests()
    {
        _descriptor = LibC.Open(_terminal.Path, LibC.OpenReadWrite | LibC.OpenCloseOnExec | NotControlling, 0);
        _program = new(new SafeFileHandle(_descriptor, ownsHandle: true), FileAccess.ReadWrite, bufferSize: 0);
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _terminal.Dispose();
        _program.Dispose();
    }

    [Fact]
    public void The_program_sees_each_size()
    {
        Assert.Equal(new WindowSize(24, 80), WindowSize.Of(_descriptor));

        _terminal.Resize(new(Rows: 50, Columns: 132));

        Assert.Equal(132, Terminal.Find(_descriptor, _ => null)?.Columns);
    }

    [Fact]
    public async Task Keys_reach_the_program()
    {
        using var input = new StreamReader(_program, leaveOpen: true);

        await _terminal.WriteAsync("yes\r"u8.ToArray(), Cancel);

        Assert.Equal("yes", await input.ReadLineAsync(Cancel).Soon());
    }

    [Fact]
    public async Task The_last_output_is_read_after_the_end_without_waiting_for_more()
    {
        var ended = new CancellationToken(canceled: true);
        _program.WriteByte((byte)'x');

        Assert.Equal("x", await ReadAsync(ended));
        Assert.Empty(await ReadAsync(ended));
    }

    [Fact]
    public async Task The_output_ends_when_the_program_closes_the_terminal()
    {
        await _program.DisposeAsync();

        Assert.Empty(await ReadAsync(Cancel));
    }

    private async Task<string> ReadAsync(CancellationToken ended)
    {
        byte[] buffer = new byte[16];
        return Encoding.ASCII.GetString(buffer, 0, await _terminal.ReadAsync(buffer, ended).Soon());
    }
}
