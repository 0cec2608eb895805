using System.Text;
using Microsoft.Win32.SafeHandles;

namespace Coreutil.Core.CommandLine;

/// <summary>Opens the streams of this process. On a terminal, those of Console would first write a control sequence.</summary>
public static class StandardStreams
{
    public static Encoding Utf8 { get; } = new UTF8Encoding(encoderShouldEmitUTF8Identifier: false);

    public static bool IsInputTerminal => !Console.IsInputRedirected;

    public static Stream OpenOutputBytes() => Console.OpenStandardOutput();

    public static Stream OpenErrorBytes() => Console.OpenStandardError();

    /// <summary>Standard output as bytes, on which a write fails when the reader of a pipe has gone. Console hides that.</summary>
    public static Stream OpenCheckedOutput() => OpenChecked(1, Console.OpenStandardOutput);

    /// <summary>Like <see cref="OpenCheckedOutput"/>, for standard error.</summary>
    public static Stream OpenCheckedError() => OpenChecked(2, Console.OpenStandardError);

    public static Stream OpenInput() => Console.IsInputRedirected ? Console.OpenStandardInput() : OpenTerminal(0, FileAccess.Read);

    public static TextWriter OpenOutput() =>
        WriterOf(Console.IsOutputRedirected ? Console.OpenStandardOutput() : OpenTerminal(1, FileAccess.Write));

    public static TextWriter OpenError() =>
        WriterOf(Console.IsErrorRedirected ? Console.OpenStandardError() : OpenTerminal(2, FileAccess.Write));

    private static Stream OpenChecked(int descriptor, Func<Stream> openOfConsole)
    {
        // In a file, a FileStream would keep a position of its own, and other writers would overwrite its output.
        var output = OpenTerminal(descriptor, FileAccess.Write);
        return output.CanSeek ? openOfConsole() : output;
    }

    private static TextWriter WriterOf(Stream stream) =>
        TextWriter.Synchronized(new StreamWriter(stream, Utf8) { AutoFlush = true, NewLine = "\n" });

    private static FileStream OpenTerminal(int descriptor, FileAccess access) =>
        new(new SafeFileHandle(descriptor, ownsHandle: false), access, bufferSize: 0);
}
