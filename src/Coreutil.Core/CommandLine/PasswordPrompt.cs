using System.Buffers.Binary;
using System.Text;
using Coreutil.Core.Linux;

namespace Coreutil.Core.CommandLine;

/// <summary>Asks for a password. A terminal does not show it.</summary>
public static class PasswordPrompt
{
    private const int StandardInput = 0;
    private const int Now = 0;
    private const uint Echo = 8;

    /// <summary>The layout of struct termios in glibc. The last of its four flag words (c_lflag) contains the echo flag.</summary>
    private const int LocalFlags = 12;
    private const int Size = 64;

    /// <exception cref="OperationCanceledException">A signal ended the input. The terminal has its old settings again.</exception>
    public static async Task<string> AskAsync(AppletContext context, string prompt, CancellationToken cancel)
    {
        context.Out.Write(prompt);
        byte[] shown = new byte[Size];
        bool isTerminal = context.IsInputTerminal && LibC.GetTerminalAttributes(StandardInput, shown) == 0;
        if (isTerminal)
        {
            byte[] hidden = [.. shown];
            var flags = hidden.AsSpan(LocalFlags);
            BinaryPrimitives.WriteUInt32LittleEndian(flags, BinaryPrimitives.ReadUInt32LittleEndian(flags) & ~Echo);
            _ = LibC.SetTerminalAttributes(StandardInput, Now, hidden);
        }

        try
        {
            return (await ReadLineAsync(context.OpenBytes().Input, cancel)).Trim();
        }
        finally
        {
            if (isTerminal)
            {
                _ = LibC.SetTerminalAttributes(StandardInput, Now, shown);
            }

            context.Out.WriteLine();
        }
    }

    /// <summary>
    /// Reads one line, byte by byte, because the rest of the input may be a value. At the end of the input, the password is empty, and the server decides. A
    /// read from a terminal cannot be cancelled. It is abandoned and ends with the process.
    /// </summary>
    public static async Task<string> ReadLineAsync(Stream input, CancellationToken cancel)
    {
        var line = new List<byte>();
        byte[] next = new byte[1];
        while (await input.ReadAsync(next, CancellationToken.None).AsTask().WaitAsync(cancel) > 0 && next[0] != '\n')
        {
            line.Add(next[0]);
        }

        return Encoding.UTF8.GetString([.. line]);
    }
}
