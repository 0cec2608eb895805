using System.Runtime.InteropServices;

namespace Coreutil.FunctionalTests.Builds;

/// <summary>The crash that src/Native.props describes takes many minutes of load, so this test looks for its cause in the code.</summary>
public sealed class TailCallTests
{
    private const int EhFrameHeader = 0x6474e550;
    private const int Load = 1;
    private const int Executable = 1;

    /// <summary>The instructions of x86-64. A distance of four bytes follows.</summary>
    private static ReadOnlySpan<byte> PopRbpAndJump => [0x5d, 0xe9];

    [Fact]
    public void No_method_ends_with_a_jump_to_itself()
    {
        Assert.SkipUnless(RuntimeInformation.OSArchitecture == Architecture.X64, "this test reads the instructions of x86-64");
        byte[] file = File.ReadAllBytes(Published.Binary);
        var segments = ReadSegments(file);
        var code = segments.Single(segment => segment.Type == Load && (segment.Flags & Executable) != 0);
        int[] starts = ReadMethodAddresses(file, segments.Single(segment => segment.Type == EhFrameHeader));

        var recursive = starts.Zip(starts.Skip(1))
            .Where(method => JumpsToItself(file.AsSpan(method.First - code.Address + code.Offset, method.Second - method.First)));

        Assert.InRange(starts.Length, 50_000, 500_000);
        Assert.Empty(recursive.Select(method => $"0x{method.First:x}"));
    }

    private static bool JumpsToItself(ReadOnlySpan<byte> method)
    {
        for (int end = 6; end <= method.Length; end++)
        {
            if (method[(end - 6)..].StartsWith(PopRbpAndJump) && BitConverter.ToInt32(method[(end - 4)..]) == -end)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>elf(5) describes the program headers. All numbers of this file fit into 32 bits.</summary>
    private static Segment[] ReadSegments(byte[] file) =>
    [
        .. Enumerable.Range(0, BitConverter.ToUInt16(file, 56))
            .Select(index => ReadInt(file, 32) + (56 * index))
            .Select(at => new Segment(ReadInt(file, at), ReadInt(file, at + 4), ReadInt(file, at + 8), ReadInt(file, at + 16))),
    ];

    /// <summary>The table of .eh_frame_hdr is sorted, and its addresses are relative to the section.</summary>
    private static int[] ReadMethodAddresses(byte[] file, Segment header) =>
    [
        .. Enumerable.Range(0, ReadInt(file, header.Offset + 8))
            .Select(index => header.Address + ReadInt(file, header.Offset + 12 + (8 * index))),
    ];

    private static int ReadInt(byte[] file, int offset) => BitConverter.ToInt32(file, offset);

    private sealed record Segment(int Type, int Flags, int Offset, int Address);
}
