namespace Coreutil.Tests.Fleet.Simulation;

/// <summary>The exception to the invariant "disturbed" after a loss of the store's data (README.md).</summary>
public sealed class ForgottenCopiesTests
{
    private readonly ForgottenCopies _copies = new();

    public ForgottenCopiesTests()
    {
        _copies.Add("m1", "twice.service");
        _copies.Add("m2", "twice.service");
        _copies.Add("m1", "once.service");
    }

    [Theory]
    [InlineData("m1", "m2")]
    [InlineData("m2", "m1")]
    public void Either_copy_may_stop_but_not_both(string first, string second)
    {
        Assert.True(_copies.ExcuseStop(first, "twice.service"));
        Assert.False(_copies.ExcuseStop(second, "twice.service"));
    }

    [Fact]
    public void The_only_copy_must_stay() => Assert.False(_copies.ExcuseStop("m1", "once.service"));

    [Fact]
    public void A_copy_that_the_new_registry_has_started_must_stay() => Assert.False(_copies.ExcuseStop("m2", "once.service"));

    [Fact]
    public void A_copy_must_stay_once_the_other_has_ended()
    {
        _copies.RemoveEnded("m1", isRunning: _ => false);

        Assert.False(_copies.ExcuseStop("m2", "twice.service"));
    }
}
