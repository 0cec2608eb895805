using Coreutil.Core.CommandLine;

namespace Coreutil.Tests.Core;

public sealed class IdleCollectorTests
{
    [Theory]
    [InlineData(new[] { 5000, 10000, 15000 }, 4, "---")]
    [InlineData(new[] { 5000, 5000, 5000 }, 4, "-x-")]
    [InlineData(new[] { 600, 1200, 1800, 2400 }, 4, "-x-x")]
    [InlineData(new[] { 5000, 5000, 5000 }, 17, "---")]
    public void Only_a_quiet_process_with_garbage_and_a_small_heap_is_collected(int[] allocatedKb, int heapMb, string expected)
    {
        var collector = new IdleCollector();

        Assert.Equal(expected, string.Concat(allocatedKb.Select(kb => collector.IsDue(kb << 10, heapMb << 20) ? 'x' : '-')));
    }
}
