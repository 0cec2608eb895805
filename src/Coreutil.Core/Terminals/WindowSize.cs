using System.Globalization;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Core.Portable;

namespace Coreutil.Core.Terminals;

/// <summary>The size of a terminal, in characters.</summary>
public sealed unsafe record WindowSize(ushort Rows, ushort Columns)
{
    private const nuint ReadRequest = 0x5413;
    private const nuint WriteRequest = 0x5414;

    /// <summary>Returns null if the descriptor is no terminal.</summary>
    public static WindowSize? Of(int descriptor) => ClientBuild.IsOn ? AskStty(descriptor) : AskKernel(descriptor);

    internal void ApplyTo(int descriptor)
    {
        ushort* size = stackalloc ushort[] { Rows, Columns, 0, 0 };
        _ = LibC.DeviceControl(descriptor, WriteRequest, size);
    }

    private static WindowSize? AskKernel(int descriptor)
    {
        ushort* size = stackalloc ushort[4];
        return LibC.DeviceControl(descriptor, ReadRequest, size) == 0 ? new(size[0], size[1]) : null;
    }

    private static WindowSize? AskStty(int descriptor) => PosixShell.TryRun("/bin/stty size", descriptor)?.Split(' ') switch
    {
        [var rows, var columns] => new(Parse(rows), Parse(columns)),
        _ => null,
    };

    private static ushort Parse(string number) => ushort.Parse(number, CultureInfo.InvariantCulture);
}
