using Coreutil.Core.Linux;

namespace Coreutil.Core.Terminals;

/// <summary>Until its disposal, a terminal passes on each key unchanged and without an echo, also Ctrl-C.</summary>
public sealed class RawMode : IDisposable
{
    private const int Size = 60;
    private const int Now = 0;
    private readonly byte[] _before = new byte[Size];
    private readonly int _descriptor;

    /// <exception cref="IOException">The descriptor is no terminal.</exception>
    public RawMode(int descriptor)
    {
        _descriptor = descriptor;
        SystemError.Check(LibC.GetTerminalAttributes(descriptor, _before), "tcgetattr");
        byte[] raw = [.. _before];
        LibC.MakeRaw(raw);
        SystemError.Check(LibC.SetTerminalAttributes(descriptor, Now, raw), "tcsetattr");
    }

    public void Dispose() => _ = LibC.SetTerminalAttributes(_descriptor, Now, _before);
}
