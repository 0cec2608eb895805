using System.Collections.Immutable;
using System.Globalization;
using Coreutil.Core.Linux;
using Coreutil.Supervisor.Loading;
using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.Processes;
using Coreutil.Supervisor.State;
using Coreutil.Units.Files;

namespace Coreutil.Supervisor.Units;

/// <summary>
/// Listens on sockets and starts a service when traffic arrives: one service for all connections, or one instance for each connection (Accept=yes).
/// </summary>
public sealed class SocketUnit(UnitDefinition definition, TriggerHost host, DescriptorWatch watch) : TriggerUnit(definition, host)
{
    // systemd's TriggerLimitBurst= and TriggerLimitIntervalSec=.
    private const int TriggerBurst = 20;
    private const int AcceptingTriggerBurst = 200;

    /// <summary>The number of connections whose journals are kept.</summary>
    private const int KeptJournals = 100;

    private static readonly TimeSpan _triggerInterval = TimeSpan.FromSeconds(2);

    private readonly StartLimit _triggers = new();
    private readonly Dictionary<string, int> _connections = new(StringComparer.Ordinal);
    private ImmutableArray<ListeningSocket> _sockets = [];
    private int _accepted;

    /// <summary>The number of connections that were accepted so far (Accept=yes).</summary>
    public int Accepted => _accepted;

    /// <summary>The number of accepted connections whose instance has not started yet.</summary>
    public int Connected => _connections.Count;

    /// <summary>Returns the sockets for a service that this unit starts: the listening sockets, or the connection of an instance.</summary>
    public ImmutableArray<(int Descriptor, string Name)> SocketsFor(string service) =>
        _connections.TryGetValue(service, out var connection) ? [(connection, "connection")]
        : !Settings.Accepts && service == Settings.Service && IsActive ? [.. _sockets.Select(socket => (socket.Descriptor, Settings.DescriptorName))]
        : [];

    /// <summary>The sockets and accepted connections that this unit holds open.</summary>
    internal IEnumerable<int> Descriptors => _sockets.Select(socket => socket.Descriptor).Concat(_connections.Values);

    /// <summary>Returns true if the service is one of the instances that this unit starts for its connections.</summary>
    public bool HasInstance(string service) => Settings.Accepts && UnitName.Template(service) == $"{UnitName.WithoutSuffix(Name)}@.service";

    /// <summary>Closes unitd's copy of a connection. The service's process has its own copy.</summary>
    public void ReleaseConnection(string service)
    {
        if (_connections.Remove(service, out int connection))
        {
            Host.Guard?.DropDescriptor(KeyOf(service));
            ListeningSocket.CloseConnection(connection);
        }
    }

    public override void Stop(bool isRestart)
    {
        Close();
        Leave();
    }

    public override void OnTriggeredChanged(SupervisedUnit triggered)
    {
        if (Sub is not (TriggerState.Listening or TriggerState.Running))
        {
            return;
        }

        if (triggered.IsStartLimitHit)
        {
            Close();
            Enter(TriggerState.Failed, ServiceResult.ServiceStartLimitHit);
        }
        else if ((triggered.IsIdle || triggered.IsWaitingToRestart) && (_sockets.Length > 0 || TryOpen()))
        {
            Listen();
        }
        else if (triggered is ProcessUnit { Stage: ServiceState.Running })
        {
            Unlisten();
            Enter(TriggerState.Running);
        }
    }

    public override void Forget() => Close();

    /// <summary>A running service already has its sockets, or listens on its own sockets.</summary>
    protected override string? WhyNot() =>
        MissingTrigger is { } missing ? $"Socket service {missing} not loaded, refusing."
        : !Settings.Accepts && !IsTriggeredIdle(Settings.Service) ? $"Socket service {Settings.Service} already active, refusing."
        : null;

    protected override void Activate()
    {
        if (TryOpen() && TryOwn())
        {
            Listen();
        }
    }

    private bool TryOwn()
    {
        if (Settings.User is null && Settings.Group is null)
        {
            return true;
        }

        Host.Journals.Report(Name, $"Starting {Definition.Title}...");
        NotePassage(new("loaded", "activating", "start-chown"));
        var users = new UserDatabase();
        var user = Settings.User is { } name ? users.TryFindUser(name) : null;
        uint? group = Settings.Group is { } groupName ? users.TryFindGroup(groupName) : user?.GroupId;
        bool isKnown = (Settings.User is null || user is not null) && (Settings.Group is null || group is not null);
        if (!isKnown || _sockets.Any(socket => !socket.TryOwn(user?.Id, group)))
        {
            Close();
            if (!isKnown)
            {
                Report($"Control process exited, code=exited, status={ExitCodeNames.User}/{ExitCodeNames.Of(ExitCodeNames.User)}", Priorities.Notice);
            }

            Enter(TriggerState.Failed, isKnown ? ServiceResult.Resources : ServiceResult.ExitCode);
            return false;
        }

        return true;
    }

    protected override TriggerMemory RememberMore(TriggerMemory memory) => memory with
    {
        Accepted = _accepted,
        Connections = [.. _connections.Keys],
    };

    /// <summary>Uses the sockets that the guard kept. Without them it opens new ones, as soon as no service listens on the old ones.</summary>
    protected override void Resume(TriggerMemory memory)
    {
        _accepted = memory.Accepted;
        if (IsActive)
        {
            int?[] kept = [.. Settings.Listens.Select(listen => Host.Guard?.TryTakeDescriptor(KeyOf(listen.Kind, listen.Address)))];
            if (kept.All(descriptor => descriptor is not null))
            {
                _sockets = [.. kept.Zip(Settings.Listens, (descriptor, listen) => ListeningSocket.Take(descriptor!.Value, listen.Kind, listen.Address))];
            }
        }

        foreach (string service in memory.Connections)
        {
            if (Host.Guard?.TryTakeDescriptor(KeyOf(service)) is { } connection)
            {
                _connections[service] = connection;
                Host.Post(() => StartFor(service));
            }
        }

        if (Sub == TriggerState.Listening && (_sockets.Length > 0 || TryOpen()))
        {
            Listen();
        }
    }

    /// <summary>
    /// Starts the instance for a connection if it does not run yet. The unitd that accepted the connection may have been killed before or after the start.
    /// </summary>
    private void StartFor(string service)
    {
        if (!IsTriggeredIdle(service) || Host.Start(service) is not null)
        {
            ReleaseConnection(service);
        }
    }

    private string KeyOf(SocketKind kind, string address) => $"{Name} {kind} {address}";

    private string KeyOf(string service) => $"{Name} connection {service}";

    private string InstanceOf(int number) => string.Create(CultureInfo.InvariantCulture, $"{UnitName.WithoutSuffix(Name)}@{number}.service");

    private bool TryOpen()
    {
        string at = "";
        var opened = ImmutableArray.CreateBuilder<ListeningSocket>();
        try
        {
            foreach (var (kind, address) in Settings.Listens)
            {
                at = address;
                opened.Add(ListeningSocket.Open(kind, address, Settings));
            }

            _sockets = opened.ToImmutable();
            foreach (var socket in _sockets)
            {
                Host.Guard?.KeepDescriptor(KeyOf(socket.Kind, socket.Address), socket.Descriptor);
            }

            return true;
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            Report($"Failed to create listening socket ({at}): {SystemError.TextOf(refused)}", Priorities.Error);
            Report($"Failed to listen on sockets: {SystemError.TextOf(refused)}", Priorities.Warning);
            _sockets = opened.ToImmutable();
            Close();
            Enter(TriggerState.Failed, ServiceResult.Resources);
            return false;
        }
    }

    private SocketSettings Settings => Definition.Socket!;

    private void Listen()
    {
        Enter(TriggerState.Listening);
        foreach (var socket in _sockets)
        {
            watch.Watch(socket.Descriptor, () => Host.Post(() => OnTraffic(socket)));
        }
    }

    private void Unlisten()
    {
        foreach (var socket in _sockets)
        {
            watch.Unwatch(socket.Descriptor);
        }
    }

    private void OnTraffic(ListeningSocket socket)
    {
        if (Sub != TriggerState.Listening || !_sockets.Contains(socket))
        {
            return;
        }

        if (!_triggers.TryTake(Settings.Accepts ? AcceptingTriggerBurst : TriggerBurst, _triggerInterval, Now))
        {
            Close();
            Enter(TriggerState.Failed, ServiceResult.TriggerLimitHit);
        }
        else if (Settings.Accepts)
        {
            StartInstance(socket);
        }
        else
        {
            Unlisten();
            Enter(TriggerState.Running);
            if (Host.Start(Settings.Service) is not null)
            {
                Close();
                Enter(TriggerState.Failed, ServiceResult.Resources);
            }
        }
    }

    private void StartInstance(ListeningSocket socket)
    {
        int present = Host.InstancesOf(this);
        if (socket.TryAccept() is not { } connection)
        {
            // The client has disconnected already.
        }
        else if (present >= Settings.MaxConnections)
        {
            Report(string.Create(CultureInfo.InvariantCulture, $"Too many incoming connections ({present}), dropping connection."), Priorities.Warning);
            ListeningSocket.CloseConnection(connection);
        }
        else
        {
            string service = InstanceOf(_accepted++);
            if (_accepted > KeptJournals)
            {
                Host.Journals.Delete(InstanceOf(_accepted - KeptJournals - 1));
            }

            _connections[service] = connection;
            Host.Guard?.KeepDescriptor(KeyOf(service), connection);

            // Save the number of the connection before unitd can be killed. It must not be used twice.
            Touched(this);
            StartFor(service);
        }

        watch.Watch(socket.Descriptor, () => Host.Post(() => OnTraffic(socket)));
    }

    private void Close()
    {
        Unlisten();
        foreach (var socket in _sockets)
        {
            socket.Dispose();
            Host.Guard?.DropDescriptor(KeyOf(socket.Kind, socket.Address));
            if (Settings.IsRemovedOnStop)
            {
                socket.RemovePath();
            }
        }

        if (_sockets.Length > 0)
        {
            // The address must be free when this method returns, because the next request may need it.
            Host.Guard?.WaitForDrops();
        }

        _sockets = [];
    }
}
