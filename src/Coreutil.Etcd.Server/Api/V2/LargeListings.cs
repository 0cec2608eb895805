using Coreutil.Etcd.Server.Heap;
using Coreutil.Etcd.Server.V2;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace Coreutil.Etcd.Server.Api.V2;

/// <summary>
/// Limits the versions of the store that large listings keep in memory until they are sent. Any number of listings can share a version.
/// If a listing must wait, a version whose clients have all stopped reading gives way, and these clients lose their connections.
/// </summary>
internal sealed class LargeListings(Func<StoreView> current, TimeProvider time)
{
    public const long Large = 32 << 20;

    private const int MostVersions = 4;
    private static readonly TimeSpan _longestStall = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _checkInterval = TimeSpan.FromMilliseconds(50);
    private readonly Lock _lock = new();
    private readonly List<Turn> _turns = [];

    /// <summary>The minimum speed of a client that reads a large answer. A slower client loses its connection, because the answer takes much memory.</summary>
    public static MinDataRate SlowestReader { get; } = new(bytesPerSecond: 100_000, gracePeriod: TimeSpan.FromSeconds(30));

    /// <summary>Returns when the listing may begin. Its view has every change that was applied before the call.</summary>
    public async Task<Turn> EnterAsync(HttpContext context)
    {
        context.Features.Get<IHttpMinResponseDataRateFeature>()?.MinDataRate = SlowestReader;
        var client = new AwaitedClient(context, time);
        ulong oldestAllowed = current().Index;
        for (; ; )
        {
            if (TryEnter(client, oldestAllowed) is { } turn)
            {
                return turn;
            }

            await Task.Delay(_checkInterval, time, context.RequestAborted);
        }
    }

    private Turn? TryEnter(AwaitedClient client, ulong oldestAllowed)
    {
        lock (_lock)
        {
            var shared = _turns.Find(other => other.View.Index >= oldestAllowed)?.View;
            if (shared is null && !TryMakeRoom())
            {
                return null;
            }

            var turn = new Turn(this, shared ?? current(), client);
            _turns.Add(turn);
            return turn;
        }
    }

    private bool TryMakeRoom()
    {
        var versions = _turns.GroupBy(turn => turn.View.Index).ToArray();
        if (versions.Length < MostVersions)
        {
            return true;
        }

        var stalled = versions.MaxBy(StallOf)!;
        if (StallOf(stalled) < _longestStall)
        {
            return false;
        }

        foreach (var turn in stalled)
        {
            _turns.Remove(turn);
            turn.Client.Disconnect();
        }

        return true;
    }

    private static TimeSpan StallOf(IEnumerable<Turn> version) => version.Min(turn => turn.Client.Stall);

    private void Leave(Turn turn)
    {
        lock (_lock)
        {
            _turns.Remove(turn);
        }
    }

    /// <summary>A listing in progress. It must be disposed before its request ends.</summary>
    internal sealed class Turn(LargeListings listings, StoreView view, AwaitedClient client) : IDisposable
    {
        public StoreView View => view;

        public AwaitedClient Client => client;

        public void Dispose() => listings.Leave(this);
    }
}
