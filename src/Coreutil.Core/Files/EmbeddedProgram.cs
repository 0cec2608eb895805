using System.IO.Compression;
using System.Reflection;

namespace Coreutil.Core.Files;

/// <summary>
/// The small native programs that the published binary carries. Each process has a private copy of the tables of all types in its program,
/// because their addresses are random. So a process that needs little of the binary saves most of its memory in a program of its own.
/// </summary>
public static class EmbeddedProgram
{
    /// <summary>Returns null in a managed build, and in the small programs themselves.</summary>
    public static byte[]? Read(string name)
    {
        if (Assembly.GetEntryAssembly()?.GetManifestResourceStream(name) is not { } resource)
        {
            return null;
        }

        // gzip ends with the length of its content. A growing buffer would take three times that memory.
        using var packed = new BinaryReader(resource);
        resource.Seek(-sizeof(int), SeekOrigin.End);
        byte[] program = new byte[packed.ReadInt32()];
        resource.Position = 0;
        using var unpacked = new GZipStream(resource, CompressionMode.Decompress);
        unpacked.ReadExactly(program);
        return program;
    }
}
