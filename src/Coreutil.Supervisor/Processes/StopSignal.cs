using Coreutil.Core.Linux;
using Microsoft.Win32.SafeHandles;

namespace Coreutil.Supervisor.Processes;

/// <summary>Ends the waits of a thread in an <see cref="Epoll"/>, with a report whose number is no descriptor.</summary>
internal sealed class StopSignal : IDisposable
{
    private const long Number = -1;

    private readonly SafeFileHandle _event = new(SystemError.Check(LibC.EventCreate(0, LibC.OpenCloseOnExec), "eventfd"), ownsHandle: true);

    public StopSignal(Epoll poll) => poll.Add(_event, Number);

    /// <summary>Ends the present wait and all later ones.</summary>
    public void Set()
    {
        if (!_event.IsClosed)
        {
            LibC.EventWrite(_event, 1);
        }
    }

    public void Dispose() => _event.Dispose();
}
