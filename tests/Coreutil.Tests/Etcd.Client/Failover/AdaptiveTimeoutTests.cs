using Coreutil.Etcd.Client;

namespace Coreutil.Tests.Etcd.Client.Failover;

public sealed class AdaptiveTimeoutTests
{
    [Theory]
    [InlineData(6, 0.1, 1)]
    [InlineData(6, 0.5, 2)]
    [InlineData(6, 4, 6)]
    [InlineData(0, 4, 1)]
    public void A_slow_request_extends_the_timeout_for_a_minute(int longest, double waited, double expected)
    {
        var time = new SteppedTime();
        var timeout = new AdaptiveTimeout(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(longest), time);

        timeout.Observe(TimeSpan.FromSeconds(waited));
        time.Advance(TimeSpan.FromSeconds(59));
        timeout.Observe(TimeSpan.FromMilliseconds(1));
        Assert.Equal(expected, timeout.Current.TotalSeconds);

        time.Advance(TimeSpan.FromSeconds(1));
        Assert.Equal(1, timeout.Current.TotalSeconds);
    }

    [Fact]
    public void A_less_slow_request_does_not_shorten_the_timeout()
    {
        var timeout = new AdaptiveTimeout(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(20), new SteppedTime());

        timeout.Observe(TimeSpan.FromSeconds(2));
        timeout.Observe(TimeSpan.FromSeconds(1));

        Assert.Equal(8, timeout.Current.TotalSeconds);
    }
}
