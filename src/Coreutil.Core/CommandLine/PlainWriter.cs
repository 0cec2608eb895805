using System.Text;
using Coreutil.Core.Terminals;

namespace Coreutil.Core.CommandLine;

/// <summary>
/// Keeps control characters away from a terminal, because units, journals and metadata come from other users and machines. Only
/// <see cref="PaintedText.WritePaintedAsync"/> gets past it, so output that forgets about this is safe. A line stays in one piece.
/// </summary>
public sealed class PlainWriter(TextWriter screen) : TextWriter
{
    public TextWriter Screen => screen;

    public override Encoding Encoding => screen.Encoding;

    /// <summary>Guards the streams that are terminals. Pipes and files get the text as it is.</summary>
    public static AppletContext Guard(AppletContext context) => context with
    {
        Out = context.OutTerminal is null ? context.Out : new PlainWriter(context.Out),
        Error = context.ErrorTerminal is null ? context.Error : new PlainWriter(context.Error),
    };

    /// <summary>Applies <see cref="PlainText"/> to each line.</summary>
    public static string Clean(string text) => string.Join('\n', text.Split(["\r\n", "\n"], StringSplitOptions.None).Select(PlainText.Of));

    public override void Write(string? value) => screen.Write(Clean(value ?? ""));

    public override void Write(char value) => Write(value.ToString());

    public override void Write(char[] buffer, int index, int count) => Write(new string(buffer, index, count));

    public override void WriteLine(string? value) => Write(value + "\n");

    public override void WriteLine(char[] buffer, int index, int count) => WriteLine(new string(buffer, index, count));

    public override void WriteLine(ReadOnlySpan<char> buffer) => WriteLine(buffer.ToString());

    public override void Flush() => screen.Flush();
}

public static class PaintedText
{
    /// <summary>Writes a text with the program's own colours. The caller has cleaned all foreign text in it, as a table does.</summary>
    public static Task WritePaintedAsync(this TextWriter writer, string text, CancellationToken cancel) =>
        (writer is PlainWriter plain ? plain.Screen : writer).WriteAsync(text.AsMemory(), cancel);
}
