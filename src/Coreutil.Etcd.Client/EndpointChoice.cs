using Coreutil.Core.Tasks;

namespace Coreutil.Etcd.Client;

/// <summary>The endpoint at which a client begins its requests. The client stays there until a request fails there.</summary>
/// <param name="count">The number of endpoints.</param>
public sealed class EndpointChoice(int count)
{
    private ChosenEndpoint _current = new(0);

    public int Count { get; internal set; } = count;

    public ChosenEndpoint Current => Volatile.Read(ref _current);

    /// <summary>Chooses the endpoint after one that has failed. A single endpoint is chosen anew, because it may be a proxy.</summary>
    public void Leave(int failed) => Move(failed, (failed + 1) % Count);

    /// <summary>Does nothing if another request has left the endpoint already.</summary>
    public void Move(int from, int to)
    {
        var current = Current;
        if (current.Number == from && Interlocked.CompareExchange(ref _current, new(to), current) == current)
        {
            current.End();
        }
    }
}

/// <summary>One stay of a client at an endpoint. A return to the same endpoint is another stay.</summary>
public sealed class ChosenEndpoint(int number)
{
    private readonly TaskCompletionSource _left = Waiting.NewSignal();

    /// <summary>The position in the list of endpoints.</summary>
    public int Number => number;

    /// <summary>Completes when the client leaves the endpoint.</summary>
    public Task Left => _left.Task;

    internal void End() => _left.SetResult();
}
