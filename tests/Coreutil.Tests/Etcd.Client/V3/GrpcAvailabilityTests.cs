using Coreutil.Etcd.Client.V3;

namespace Coreutil.Tests.Etcd.Client.V3;

public sealed class GrpcAvailabilityTests
{
    [Fact]
    public void A_slow_moment_keeps_grpc_and_a_silent_connection_is_left_until_it_answers()
    {
        var time = new SteppedTime();
        var grpc = new GrpcAvailability(time);
        for (int outage = 0; outage < 2; outage++)
        {
            grpc.OnAnswer();
            long sentAt = time.GetTimestamp();
            time.Advance(TimeSpan.FromSeconds(1));
            grpc.OnTimeout(sentAt);
            grpc.OnTimeout(sentAt);
            Assert.True(grpc.IsAvailable);

            grpc.OnTimeout(time.GetTimestamp());
            Assert.False(grpc.IsAvailable);
            Assert.True(grpc.TryBeginProbe());
            Assert.False(grpc.TryBeginProbe());
            time.Advance(TimeSpan.FromSeconds(10));
            Assert.True(grpc.TryBeginProbe());
        }
    }

    [Fact]
    public void A_broken_connection_is_probed_at_once_and_a_refusing_proxy_only_after_minutes()
    {
        var time = new SteppedTime();
        var grpc = new GrpcAvailability(time);
        grpc.OnAnswer();

        grpc.OnBroken();
        Assert.True(grpc.TryBeginProbe());

        grpc.OnAnswer();
        grpc.OnProbeFailed();
        time.Advance(TimeSpan.FromMinutes(1));
        Assert.Equal((false, false), (grpc.IsAvailable, grpc.TryBeginProbe()));
    }
}
