using Coreutil.Etcd.Server.Membership;

namespace Coreutil.Tests.Etcd.Server.Membership;

public sealed class CorruptionCheckTests
{
    [Theory]
    [InlineData("m1:a m2:a m3:a", null)]
    [InlineData("m1:a m2:b m3:a", "the data of m2 differs from that of the other members")]
    [InlineData("m1:b m2:a m3:a m4:c m5:a", "the data of m1, m4 differs from that of the other members")]
    [InlineData("m1:a m2:b", "the members m1 and m2 hold different data, and no majority says whose is right")]
    public void The_member_in_the_minority_is_named(string members, string? expected)
    {
        string? difference = CorruptionCheck.Difference([.. members.Split(' ').Select(member => (member[..2], member[3..]))]);

        Assert.Equal(expected is null, difference is null);
        Assert.StartsWith(expected ?? "", difference ?? "", StringComparison.Ordinal);
    }
}
