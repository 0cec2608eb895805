using System.IO.Pipelines;
using Coreutil.Etcd.Server.Heap;
using Coreutil.Tests.Etcd.Server.Http;
using static Coreutil.Tests.Etcd.Server.Heap.FakeHeap;

namespace Coreutil.Tests.Etcd.Server.Heap;

/// <summary>The rules of src/Coreutil.Etcd.Server/Heap/README.md.</summary>
public sealed class MemberMemoryTests
{
    private readonly SteppedTime _time = new();
    private readonly FakeHeap _heap = new();
    private readonly MemberMemory _memory;

    public MemberMemoryTests() => _memory = _heap.ToMemory(_time);

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(40, 34, 0, 0, false)]
    [InlineData(40, 45, 0, 1, false)]
    [InlineData(40, 0, 55, 1, false)]
    [InlineData(95, 0, 0, 1, true)]
    public void A_collection_is_forced_once_near_the_limit_and_garbage_is_no_pressure(
        int live, int garbage, int gaps, int collections, bool isShort)
    {
        (_heap.Garbage, _heap.Gaps) = (garbage, gaps);

        Use(live);
        Use(live);

        Assert.Equal((collections, isShort), (_heap.Collections, _memory.Gauge.Is(Pressure.Short)));
    }

    [Fact]
    public async Task A_large_write_waits_and_is_refused_while_small_ones_pass_and_passes_when_memory_is_free()
    {
        Use(82);
        var refused = TakeAsync(Megabyte);
        Assert.False(refused.IsCompleted);
        Assert.NotNull(await TakeAsync(1000).Soon());
        Assert.Null(await PassUntilAsync(refused));

        var repeated = TakeAsync(Megabyte);
        (_heap.Live, _heap.Garbage) = (60, 22);

        Assert.NotNull(await PassUntilAsync(repeated));
    }

    [Fact]
    public async Task Writes_in_progress_count_and_room_stays_for_the_delete_of_all_keys()
    {
        Use(50);
        Assert.Null(await PassUntilAsync(TakeAsync(20 * Megabyte, spareBytes: 20 * Megabyte)));
        var first = await TakeAsync(20 * Megabyte).Soon();
        var second = TakeAsync(20 * Megabyte);
        Assert.False(second.IsCompleted);

        first!.Value.Dispose();

        Assert.NotNull(await PassUntilAsync(second));
    }

    [Theory]
    [InlineData(60, true, true, 10, false)]
    [InlineData(77, true, true, 10, true)]
    [InlineData(77, false, true, 40, false)]
    [InlineData(77, true, false, 10, false)]
    [InlineData(82, false, true, 10, false)]
    [InlineData(82, false, true, 40, true)]
    [InlineData(82, true, false, 10, true)]
    [InlineData(82, true, false, 1, false)]
    [InlineData(90, true, false, 1, true)]
    [InlineData(90, false, false, 10, false)]
    public async Task An_answer_is_ended_only_if_its_memory_is_needed(int live, bool isOld, bool isStalled, int seconds, bool isEnded)
    {
        var (request, finished) = (new AbortableRequest(), new AbortableRequest());
        (await _memory.Answers.BeginAsync(finished.Context, 0, Cancel)).Dispose();
        using var answer = await _memory.Answers.BeginAsync(request.Context, 0, Cancel);
        _memory.Gauge.CountChange(isOld ? 10 * Megabyte : 0);
        if (isStalled)
        {
            answer.Client.BeginWait();
        }

        _time.Advance(TimeSpan.FromSeconds(seconds));
        _heap.Garbage = 20;
        Use(live);

        Assert.Equal((isEnded, false), (request.IsAborted, finished.IsAborted));
    }

    [Theory]
    [InlineData(90, 0)]
    [InlineData(10, 5 * Megabyte)]
    public async Task An_answer_without_room_waits_for_one_that_is_read_but_not_for_a_stalled_one(int live, int workBytes)
    {
        Use(live);
        var request = new AbortableRequest();
        using var first = await _memory.Answers.BeginAsync(request.Context, workBytes, Cancel);
        var second = _memory.Answers.BeginAsync(new AbortableRequest().Context, workBytes, Cancel).AsTask();
        _time.Advance(TimeSpan.FromSeconds(10));
        await _time.UntilAwaitedAsync(TimeSpan.FromMilliseconds(50));
        Assert.False(second.IsCompleted || request.IsAborted);

        first.Client.BeginWait();

        using var begun = await PassUntilAsync(second);
        Assert.True(request.IsAborted);
    }

    [Fact]
    public async Task Small_sorts_run_together()
    {
        using var first = await _memory.Answers.BeginAsync(new AbortableRequest().Context, Megabyte, Cancel);

        Assert.True(_memory.Answers.BeginAsync(new AbortableRequest().Context, Megabyte, Cancel).AsTask().IsCompletedSuccessfully);
    }

    [Fact]
    public async Task A_sort_that_waits_ends_no_plain_answer_and_is_forgotten_with_its_request()
    {
        var (plain, gone) = (new AbortableRequest(), new AbortableRequest());
        using (var stalled = await _memory.Answers.BeginAsync(plain.Context, 0, Cancel))
        using (await _memory.Answers.BeginAsync(new AbortableRequest().Context, 5 * Megabyte, Cancel))
        {
            stalled.Client.BeginWait();
            _time.Advance(TimeSpan.FromSeconds(10));
            var waiting = _memory.Answers.BeginAsync(gone.Context, 5 * Megabyte, new(canceled: true)).AsTask();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting);
        }

        _memory.Answers.EndAll();

        Assert.Equal((false, false), (plain.IsAborted, gone.IsAborted));
    }

    [Fact]
    public async Task In_a_critical_heap_only_a_small_write_may_wait()
    {
        Use(99);

        Assert.Null(await TakeAsync(Megabyte).Soon());
        var small = TakeAsync(1000);
        (_heap.Live, _heap.Garbage) = (60, 39);
        Assert.NotNull(await PassUntilAsync(small));
    }

    [Theory]
    [InlineData(false, 0, true)]
    [InlineData(true, 0, false)]
    [InlineData(false, 9, false)]
    public async Task A_client_is_blamed_only_for_an_open_flush_and_not_for_a_collection(bool hasRead, int pause, bool isEnded)
    {
        var (request, flush) = (new AbortableRequest(), new TaskCompletionSource<FlushResult>());
        using var flow = new AnswerFlow(_memory.Answers, request.Context);
        await flow.BeginLargeAsync(0, Cancel);
        Use(77);
        _memory.Gauge.CountChange(10 * Megabyte);
        var waiting = flow.WaitAsync(new(flush.Task));
        if (hasRead)
        {
            flush.SetResult(default);
            await waiting;
        }

        _time.Advance(TimeSpan.FromSeconds(10));
        _memory.Answers.MakeRoom(TimeSpan.FromSeconds(pause));

        Assert.Equal(isEnded, request.IsAborted);
    }

    [Fact]
    public async Task A_stream_holds_room_during_each_large_answer_and_gives_it_back()
    {
        using var flow = new AnswerFlow(_memory.Answers, new AbortableRequest().Context);
        for (int round = 0; round < 2; round++)
        {
            await flow.BeginLargeAsync(20 * Megabyte, Cancel).AsTask().Soon();
            using var plain = await _memory.Answers.BeginAsync(new AbortableRequest().Context, 0, Cancel).Soon();
            var sort = _memory.Answers.BeginAsync(new AbortableRequest().Context, Megabyte, Cancel).AsTask();
            Assert.False(sort.IsCompleted);

            flow.Dispose();

            using var begun = await PassUntilAsync(sort);
        }
    }

    [Fact]
    public void Watches_are_refused_when_they_have_filled_the_heap_and_taken_as_soon_as_it_is_free()
    {
        _heap.Live = 90;
        Assert.False(_memory.TryAddWatch(keyBytes: Megabyte));

        (_heap.Live, _heap.Garbage) = (82, 8);
        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.True(_memory.TryAddWatch(keyBytes: 1));
    }

    [Fact]
    public void Waiting_requests_force_no_collection_right_after_another()
    {
        Use(90);

        _memory.Gauge.Refresh();

        Assert.Equal(1, _heap.Collections);
    }

    [Fact]
    public void Changes_from_the_leader_let_a_follower_notice_its_full_heap()
    {
        _heap.Live = 90;

        _memory.Gauge.CountChange(Megabyte);

        Assert.True(_memory.Gauge.Is(Pressure.Critical));
    }

    [Theory]
    [InlineData(45 * Megabyte, 1)]
    [InlineData(1, 300_000)]
    public async Task A_write_whose_bytes_or_directories_can_never_fit_is_refused_at_once(int bytes, int components) =>
        Assert.Null(await TakeAsync(WriteBudget.CostOf(bytes, components)).Soon());

    private void Use(int live)
    {
        _heap.Live = live;
        _memory.Gauge.CountAllocation(Megabyte);
    }

    private Task<WriteBudget.Share?> TakeAsync(long cost, long spareBytes = 0) =>
        _memory.Writes.TakeAsync(cost, spareBytes, Cancel).AsTask();

    /// <summary>Moves the clock only while the task waits for it.</summary>
    private async Task<T> PassUntilAsync<T>(Task<T> task)
    {
        var limited = task.Soon();
        while (!limited.IsCompleted)
        {
            _time.Advance(TimeSpan.FromSeconds(_time.Awaited.Length));
            await Task.Delay(1, Cancel);
        }

        return await limited;
    }
}
