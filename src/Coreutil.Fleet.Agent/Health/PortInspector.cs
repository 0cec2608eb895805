using System.Net;
using Coreutil.Core.Linux;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Registry;
using Coreutil.Units;

namespace Coreutil.Fleet.Health;

/// <summary>A port as the program of a unit sees it.</summary>
/// <param name="Container">The container whose network has the port. Null: the machine's network.</param>
public sealed record ProgramPort(string Unit, ContainerReference? Container, int Port);

/// <summary>What the kernel knows about a <see cref="ProgramPort"/>.</summary>
/// <param name="IsSuspended">A signal has stopped a process of the program.</param>
public sealed record PortState(TcpSocket[] Sockets, bool IsSuspended = false)
{
    public bool HasClients => Sockets.Any(socket => socket.State == TcpSocketState.Established);

    /// <summary>The program's address if it listens only on loopback, or null.</summary>
    public IPAddress? OnlyLoopback
    {
        get
        {
            var addresses = Sockets.Where(socket => socket.State == TcpSocketState.Listen).Select(socket => socket.Address).ToList();
            return addresses.TrueForAll(IPAddress.IsLoopback) ? addresses.FirstOrDefault() : null;
        }
    }

    /// <summary>Requests wait, and the program works on none. A busy program has a connection whose request it has read.</summary>
    public bool IsStalled => IsSuspended || (Sockets.Any(IsWaiting) && !Sockets.Any(IsInWork));

    private static bool IsWaiting(TcpSocket socket) =>
        socket is { State: TcpSocketState.Established or TcpSocketState.CloseWait, Unread: > 1 };

    private static bool IsInWork(TcpSocket socket) => socket is { State: TcpSocketState.Established, IsAccepted: true, Unread: 0 };
}

/// <summary>Asks the kernel what a check cannot tell: where a program listens, and whether it reads its requests.</summary>
public sealed class PortInspector(IUnitManager manager, MachineContainers containers)
{
    /// <summary>Returns null if the unit manager or the container's engine cannot name the program.</summary>
    public async Task<PortState?> ReadAsync(ProgramPort port, CancellationToken cancel)
    {
        try
        {
            if (port.Container is null)
            {
                var processes = await manager.ReadProcessesAsync(port.Unit, cancel);
                return new(TcpTable.Read(Environment.ProcessId, port.Port), processes.Any(IsSuspended));
            }

            var container = await containers.FindRunningAsync(port.Container, cancel);
            return container is null ? null : new(TcpTable.Read(container.Pid, port.Port), IsSuspended(container.Pid));
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            return null;
        }
    }

    private static bool IsSuspended(int process) => KernelTable.Read($"/proc/{process}/status").Values("State") is ["T", ..];
}
