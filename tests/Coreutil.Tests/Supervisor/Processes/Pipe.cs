using Coreutil.Core.Linux;

namespace Coreutil.Tests.Supervisor.Processes;

/// <summary>
/// Shows whether any process still holds a descriptor. The number alone would not be enough, because another file may use it in the meantime.
/// </summary>
internal sealed unsafe class Pipe : IDisposable
{
    private readonly int _reading;

    public Pipe()
    {
        int* ends = stackalloc int[2];
        Assert.Equal(0, LibC.Pipe(ends, LibC.OpenCloseOnExec | LibC.OpenNonBlocking));
        (_reading, Held) = (ends[0], ends[1]);
    }

    /// <summary>The receiver closes this descriptor.</summary>
    public int Held { get; }

    /// <summary>True if no process holds the other end or a copy of it.</summary>
    public bool IsClosed
    {
        get
        {
            byte one;
            return LibC.Read(_reading, &one, 1) == 0;
        }
    }

    /// <summary>Waits, because a child process of another test holds a copy of each descriptor until it executes its program.</summary>
    public Task UntilClosedAsync() => Eventually.IsTrueAsync(() => IsClosed, "the descriptor stays open");

    public void Dispose() => Assert.Equal(0, LibC.Close(_reading));
}
