using Coreutil.Fleet.Alerts;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Tests.Fleet.Registry;

namespace Coreutil.Tests.Fleet.Alerts;

// The record of the alerts has one writer, whatever happens to its requests.
public sealed class LedgerStoreTests
{
    private readonly FakeKeys _keys = new();
    private readonly RegistryKeys _paths = new("/fleet/");
    private readonly SteppedTime _time = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private string? StoredCause => _keys.ReadRegistry(_paths).Alerts.Firing.SingleOrDefault()?.Cause;

    [Fact]
    public async Task An_alert_whose_write_got_no_answer_still_ends()
    {
        var store = NewStore();
        _keys.Written = _ => throw new IOException("no answer");
        await Assert.ThrowsAsync<IOException>(() => store.WriteAsync(LedgerOf("own"), Cancel));
        _keys.Written = null;

        Assert.True(await store.WriteAsync(AlertLedger.Empty, Cancel));
        Assert.Null(StoredCause);
    }

    [Fact]
    public async Task A_leader_that_is_overtaken_during_its_write_loses()
    {
        _keys.Writing = (_, cancel) =>
        {
            _keys.Writing = null;
            return NewStore().WriteAsync(LedgerOf("next"), cancel);
        };

        Assert.False(await NewStore().WriteAsync(LedgerOf("former"), Cancel));
        Assert.Equal("next", StoredCause);
    }

    [Theory]
    [InlineData(59, "91%")]
    [InlineData(60, "92%")]
    public async Task New_words_alone_are_written_once_a_minute(int seconds, string stored)
    {
        var store = NewStore();
        await store.WriteAsync(LedgerOf("91%"), Cancel);
        _time.Advance(TimeSpan.FromSeconds(seconds));

        await store.WriteAsync(LedgerOf("92%"), Cancel);

        Assert.Equal(stored, StoredCause);
    }

    [Fact]
    public async Task A_new_pending_alert_and_a_new_attempt_are_each_written_at_once()
    {
        var store = NewStore();
        var pending = new AlertLedger([], [AlertKind.RouteDown.Of("a.test", "", "").Alert]);

        await store.WriteAsync(pending, Cancel);
        Assert.Single((await NewStore().ReadAsync(Cancel)).Pending);

        await store.WriteAsync(pending with { Attempted = _time.GetUtcNow() }, Cancel);
        Assert.NotNull((await NewStore().ReadAsync(Cancel)).Attempted);
    }

    [Fact]
    public async Task A_new_leader_ends_the_last_alert_of_its_predecessor()
    {
        await NewStore().WriteAsync(LedgerOf("former"), Cancel);
        var store = NewStore();
        await store.ReadAsync(Cancel);

        await store.WriteAsync(AlertLedger.Empty, Cancel);

        Assert.Null(StoredCause);
    }

    private static AlertLedger LedgerOf(string cause) => new([new(AlertKind.DiskAlmostFull.Of("m1", cause, "").Alert)], []);

    private LedgerStore NewStore() => new(_keys, _paths, _time);
}
