using Coreutil.Etcd.Server.Consensus;

namespace Coreutil.Tests.Etcd.Server.Consensus;

// docs/reference/faults.md, "Disks that go back in time".
public sealed class ClockTermsTests
{
    [Fact]
    public void An_election_after_a_restart_has_a_later_term_also_within_the_same_second()
    {
        var times = Enumerable.Range(0, 1000).Select(offset => StartOf(2027).AddMilliseconds(offset));

        Assert.All(times, time => Assert.True(ClockTerms.At(time.AddMilliseconds(250)) > ClockTerms.At(time)));
    }

    [Theory]
    [InlineData(1970)]
    [InlineData(2043)]
    public void A_term_fits_into_32_bits_with_a_sign(int year) => Assert.InRange(ClockTerms.At(StartOf(year)), 0ul, (ulong)int.MaxValue);

    private static DateTimeOffset StartOf(int year) => new(year, 1, 1, 0, 0, 0, TimeSpan.Zero);
}
