using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Tests.Fleet.Registry;

namespace Coreutil.Tests.Etcd.Client.Failover;

/// <summary>The members of one store, as a client without a time limit sees them. A stuck member answers only plain reads.</summary>
internal sealed class FakeMembers(FakeKeys store, int count, SteppedTime time) : IKeysApi
{
    private static readonly TimeSpan _look = TimeSpan.FromMilliseconds(50);

    public EndpointChoice Choice { get; } = new(count);

    public HashSet<int> Stuck { get; } = [];

    /// <summary>These members end their watches, as after the loss of their leader.</summary>
    public HashSet<int> Ending { get; } = [];

    /// <summary>The members' history begins at this index.</summary>
    public ulong Oldest { get; set; }

    /// <summary>The reads and long polls, as <c>get 0</c> or <c>wait 0</c> with the number of the member.</summary>
    public List<string> Asked { get; } = [];

    public bool ReportsExpiry => true;

    public async Task<KeyResponse> GetAsync(string key, GetOptions options, CancellationToken cancel)
    {
        int member = Choice.Current.Number;
        Asked.Add($"get {member}");
        await UntilAsync(() => !options.IsQuorum || !Stuck.Contains(member), cancel);
        return await store.GetAsync(key, options, cancel);
    }

    public Task<KeyResponse> SetAsync(string key, string? value, SetOptions options, CancellationToken cancel) =>
        store.SetAsync(key, value, options, cancel);

    public Task<KeyResponse> CreateInOrderAsync(string directory, string value, TimeSpan? ttl, CancellationToken cancel) =>
        throw new NotSupportedException();

    public Task<KeyResponse> DeleteAsync(string key, DeleteOptions options, CancellationToken cancel) => throw new NotSupportedException();

    public IAsyncEnumerable<KeyEvents> WatchAsync(string key, bool isRecursive, ulong firstIndex, CancellationToken cancel) =>
        LongPolls.ChainAsync((index, stop) => WaitAsync(key, index, stop), firstIndex, cancel);

    private async Task<KeyResponse> WaitAsync(string key, ulong index, CancellationToken cancel)
    {
        int member = Choice.Current.Number;
        Asked.Add($"wait {member}");
        if (index < Oldest)
        {
            throw new EtcdException(new(EtcdErrorCode.EventIndexCleared, "", Oldest));
        }

        var happened = store.WaitAsync(key, isRecursive: true, index, cancel);
        await UntilAsync(() => Ending.Contains(member) || (happened.IsCompleted && !Stuck.Contains(member)), cancel);
        return Ending.Contains(member) ? throw new EtcdUnavailableException(["unexpected EOF"]) { BegunIndex = 1 } : await happened;
    }

    private async Task UntilAsync(Func<bool> isReached, CancellationToken cancel)
    {
        while (!isReached())
        {
            await Task.Delay(_look, time, cancel);
        }
    }
}
