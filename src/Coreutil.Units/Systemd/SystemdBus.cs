using System.Collections.Immutable;
using Coreutil.Core.Tasks;
using Tmds.DBus.Protocol;

namespace Coreutil.Units.Systemd;

/// <summary>
/// Calls systemd's manager. The connection reconnects by itself after a daemon-reexec, an upgrade of systemd or a restart of the bus. The current call is then
/// sent again. fleetd may repeat all its calls, because a second call has the same effect as one.
/// </summary>
/// <param name="sockets">The sockets on which systemd may answer. The first one that accepts the login is used.</param>
/// <param name="onSignal">Reads a signal. It runs on the task that reads the connection. The signal is invalid after it returns.</param>
/// <param name="time">The clock.</param>
public sealed class SystemdBus(ImmutableArray<SystemdSocket> sockets, Action<Message> onSignal, TimeProvider time) : IDisposable
{
    private const string Service = "org.freedesktop.systemd1";
    private const string ManagerPath = "/org/freedesktop/systemd1";
    private const string ManagerInterface = "org.freedesktop.systemd1.Manager";
    private const string PropertiesInterface = "org.freedesktop.DBus.Properties";
    private const string BusService = "org.freedesktop.DBus";

    private static readonly TimeSpan _callLimit = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(100);

    /// <summary>systemd restarts itself within some tenths of a second. A longer pause is an outage, and the caller gets an error.</summary>
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(5);

    private readonly SemaphoreSlim _connecting = new(1);
    private (DBusConnection Connection, bool IsBus)? _current;

    /// <summary>Calls a method of the manager object.</summary>
    /// <param name="member">The method.</param>
    /// <param name="arguments">Strings, arrays of strings and booleans.</param>
    /// <param name="cancel">Ends the wait for the answer.</param>
    /// <exception cref="DBusErrorReplyException">systemd refused.</exception>
    /// <exception cref="SystemdException">systemd cannot be reached.</exception>
    public Task CallManagerAsync(string member, object[] arguments, CancellationToken cancel) =>
        CallManagerAsync(member, arguments, static (_, _) => true, cancel);

    /// <summary>Calls a method of the manager object and reads its answer.</summary>
    public Task<T> CallManagerAsync<T>(string member, object[] arguments, MessageValueReader<T> read, CancellationToken cancel) =>
        CallAsync(new(ManagerPath, ManagerInterface, member, arguments), read, cancel);

    /// <summary>Reads a property of a unit object.</summary>
    public Task<string> ReadUnitPropertyAsync(string unitPath, string name, CancellationToken cancel) => CallAsync(
        new(unitPath, PropertiesInterface, "Get", ["org.freedesktop.systemd1.Unit", name]),
        static (reply, _) => reply.GetBodyReader().ReadVariantValue().GetString(),
        cancel);

    /// <summary>Reads all properties that one interface of a unit object has, such as <c>Timer</c>.</summary>
    public Task<Dictionary<string, VariantValue>> ReadPropertiesAsync(string unitPath, string kind, CancellationToken cancel) => CallAsync(
        new(unitPath, PropertiesInterface, "GetAll", [$"{Service}.{kind}"]),
        static (reply, _) => reply.GetBodyReader().ReadDictionaryOfStringToVariantValue(),
        cancel);

    /// <summary>Reads one property of a service object.</summary>
    public Task<VariantValue> ReadServicePropertyAsync(string unitPath, string name, CancellationToken cancel) => CallAsync(
        new(unitPath, PropertiesInterface, "Get", [$"{Service}.Service", name]),
        static (reply, _) => reply.GetBodyReader().ReadVariantValue(),
        cancel);

    /// <summary>Reads the assignments that the manager gives to all units.</summary>
    public Task<string[]> ReadManagerEnvironmentAsync(CancellationToken cancel) => CallAsync(
        new(ManagerPath, PropertiesInterface, "Get", [ManagerInterface, "Environment"]),
        static (reply, _) => reply.GetBodyReader().ReadVariantValue().GetArray<string>(),
        cancel);

    /// <summary>Reads a property of the manager object that is an unsigned number.</summary>
    public Task<uint> ReadManagerNumberAsync(string name, CancellationToken cancel) => CallAsync(
        new(ManagerPath, PropertiesInterface, "Get", [ManagerInterface, name]),
        static (reply, _) => reply.GetBodyReader().ReadVariantValue().GetUInt32(),
        cancel);

    /// <summary>Reads a property of the manager object that is a list of texts.</summary>
    public Task<string[]> ReadManagerTextsAsync(string name, CancellationToken cancel) => CallAsync(
        new(ManagerPath, PropertiesInterface, "Get", [ManagerInterface, name]),
        static (reply, _) => reply.GetBodyReader().ReadVariantValue().GetArray<string>(),
        cancel);

    public void Dispose()
    {
        _current?.Connection.Dispose();
        _connecting.Dispose();
    }

    private async Task<T> CallAsync<T>(MethodCall call, MessageValueReader<T> read, CancellationToken cancel)
    {
        long begin = time.GetTimestamp();
        for (; ; )
        {
            using var limit = new Deadline(_callLimit, TimeProvider.System, cancel);
            try
            {
                var (connection, isBus) = await ConnectAsync(limit.Token);
                return await SendAsync(connection, isBus, call, read).WaitAsync(limit.Token);
            }
            catch (Exception outage) when (IsOutage(outage, cancel))
            {
                if (time.GetElapsedTime(begin) > _patience)
                {
                    throw new SystemdException($"systemd does not answer {call.Member}: {outage.Message}", outage);
                }
            }
            finally
            {
                // The package continues here on the task that reads the connection. A caller that blocked this task would never see another answer.
                await Task.Yield();
            }

            await Task.Delay(_pause, time, cancel);
        }
    }

    /// <summary>While systemd restarts itself, the bus answers in its place with these errors.</summary>
    private static bool IsOutage(Exception failure, CancellationToken cancel) => failure switch
    {
        DBusConnectionException => true,
        OperationCanceledException => !cancel.IsCancellationRequested,
        DBusErrorReplyException refusal => refusal.ErrorName is "org.freedesktop.DBus.Error.NoReply" or "org.freedesktop.DBus.Error.Disconnected"
            or "org.freedesktop.DBus.Error.NameHasNoOwner" or "org.freedesktop.DBus.Error.ServiceUnknown",
        _ => false,
    };

    private async Task<(DBusConnection Connection, bool IsBus)> ConnectAsync(CancellationToken cancel)
    {
        await _connecting.WaitAsync(cancel);
        try
        {
            var usable = _current is { } open && !open.Connection.DisconnectedAsync().IsCompleted ? open : await OpenFirstAsync(cancel);
            _current = usable;
            return usable;
        }
        finally
        {
            _connecting.Release();
        }
    }

    private async Task<(DBusConnection Connection, bool IsBus)> OpenFirstAsync(CancellationToken cancel)
    {
        var failures = new List<string>();
        foreach (var (address, isBus) in sockets)
        {
            var connection = new DBusConnection(isBus ? new DBusConnectionOptions(address) : new PrivateSocketOptions(address));
            try
            {
                await IntroduceAsync(connection, isBus).WaitAsync(_patience, cancel);
                return (connection, isBus);
            }
            catch (Exception failure) when (failure is DBusExceptionBase or TimeoutException or OperationCanceledException)
            {
                connection.Dispose();
                cancel.ThrowIfCancellationRequested();
                failures.Add($"cannot connect to D-Bus at {address}: {failure.Message}");
            }
        }

        throw new DBusConnectFailedException(
            failures.Count > 0 ? string.Join("; ", failures) : "there is no bus address: neither DBUS_SESSION_BUS_ADDRESS nor XDG_RUNTIME_DIR is set");
    }

    /// <summary>Connects and subscribes to signals. Without Subscribe(), systemd sends no signals to a bus.</summary>
    private async Task IntroduceAsync(DBusConnection connection, bool isBus)
    {
        await connection.ConnectAsync();
        await WatchAsync(new() { Sender = Service, Interface = ManagerInterface });
        await WatchAsync(new() { Sender = Service, Interface = PropertiesInterface, PathNamespace = $"{ManagerPath}/unit" });

        // A restarted systemd has lost the subscription. The new owner of its name shows the restart.
        await WatchAsync(new() { Sender = BusService, Member = "NameOwnerChanged", Arg0 = Service });
        await SubscribeAsync();

        async Task WatchAsync(MatchRule rule)
        {
            rule.Type = MessageType.Signal;
            await connection.AddMatchAsync(rule, ReadSignal, static (Notification<bool> _) => { }, emitOnCapturedContext: false);
        }

        bool ReadSignal(Message signal, object? state)
        {
            if (signal.MemberAsString == "NameOwnerChanged")
            {
                // Do not await this call, because its reply arrives on the task that runs this method. The next call reports a failure.
                _ = SubscribeAsync();
            }

            onSignal(signal);
            return true;
        }

        Task SubscribeAsync() => SendAsync(connection, isBus, new(ManagerPath, ManagerInterface, "Subscribe", []), static (_, _) => true);
    }

    private static Task<T> SendAsync<T>(DBusConnection connection, bool isBus, MethodCall call, MessageValueReader<T> read)
    {
        string signature = string.Concat(call.Arguments.Select(argument => argument switch { string => "s", bool => "b", _ => "as" }));
        using var writer = connection.GetMessageWriter();
        writer.WriteMethodCallHeader(isBus ? Service : null, call.Path, call.Interface, call.Member, signature.Length > 0 ? signature : null);
        foreach (object argument in call.Arguments)
        {
            switch (argument)
            {
                case string text:
                    writer.WriteString(text);
                    break;
                case bool flag:
                    writer.WriteBool(flag);
                    break;
                default:
                    writer.WriteArray((string[])argument);
                    break;
            }
        }

        return connection.CallMethodAsync(writer.CreateMessage(), read);
    }

    private sealed record MethodCall(string Path, string Interface, string Member, object[] Arguments);
}
