using Coreutil.Supervisor.Guard;
using Coreutil.Tests.Supervisor.Processes;

namespace Coreutil.Tests.Supervisor.Guard;

public sealed class DescriptorStoreTests
{
    private readonly DescriptorStore _store = new();

    [Fact]
    public async Task A_descriptor_is_kept_until_it_is_replaced_or_removed()
    {
        using var first = new Pipe();
        using var second = new Pipe();
        using var other = new Pipe();
        _store.Take("keep a key", [first.Held]);
        _store.Take("keep other", [other.Held]);
        Assert.False(first.IsClosed);

        _store.Take("keep a key", [second.Held]);
        await first.UntilClosedAsync();
        Assert.False(second.IsClosed);
        Assert.Equal([KeyValuePair.Create("a key", second.Held), KeyValuePair.Create("other", other.Held)], _store.All.OrderBy(kept => kept.Key, StringComparer.Ordinal));

        _store.Take("drop a key", []);
        await second.UntilClosedAsync();
        Assert.False(other.IsClosed);
        Assert.Equal(["other"], _store.All.Select(kept => kept.Key));

        _store.Take("drop other", []);
        Assert.Empty(_store.All);
    }

    [Fact]
    public async Task A_descriptor_without_a_key_is_closed()
    {
        using var unwanted = new Pipe();

        _store.Take("keep", [unwanted.Held]);

        await unwanted.UntilClosedAsync();
    }
}
