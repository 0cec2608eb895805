using Coreutil.Cluster.Join;

namespace Coreutil.Tests.Cluster.Join;

// An invitation is valid for one machine and for half an hour.
public sealed class InvitationsTests
{
    private readonly SteppedTime _time = new();
    private readonly Invitations _invitations;

    public InvitationsTests() => _invitations = new(_time);

    [Fact]
    public void A_trial_leaves_the_token_to_another_machine()
    {
        string secret = _invitations.Add();

        Assert.Null(_invitations.Refuse(Request(secret, "first") with { IsTrial = true }));
        Assert.Null(_invitations.Refuse(Request(secret, "second")));
        Assert.NotNull(_invitations.Refuse(Request(secret, "first") with { IsTrial = true }));
    }

    [Fact]
    public void Only_the_machine_that_used_it_may_use_it_again()
    {
        string secret = _invitations.Add();

        Assert.Null(_invitations.Refuse(Request(secret, "first")));
        Assert.Null(_invitations.Refuse(Request(secret, "first", "https://10.0.0.3:2380")));
        Assert.StartsWith("another machine has used this token", _invitations.Refuse(Request(secret, "second")), StringComparison.Ordinal);
        Assert.Null(_invitations.Refuse(Request(_invitations.Add(), "second")));
    }

    [Theory]
    [InlineData("")]
    [InlineData("00112233445566778899aabbccddeeff")]
    public void A_guess_is_refused(string secret)
    {
        _invitations.Add();

        Assert.StartsWith("the token is unknown or has expired", _invitations.Refuse(Request(secret, "first")), StringComparison.Ordinal);
    }

    // The date may be changed at any time, so the expiry does not depend on it.
    [Fact]
    public void An_invitation_ends_after_its_time()
    {
        string early = _invitations.Add();
        _time.Advance(Invitations.Validity / 2);
        string late = _invitations.Add();
        _time.DateError = TimeSpan.FromDays(-3);
        _time.Advance(Invitations.Validity / 2);

        Assert.NotNull(_invitations.Refuse(Request(early, "first")));
        Assert.Null(_invitations.Refuse(Request(late, "second")));
    }

    // A machine that joined in the last minute may still be starting. It must not be reported as one that never started.
    [Fact]
    public void The_end_names_only_machines_that_had_time_to_start()
    {
        string secret = _invitations.Add();
        _time.Advance(Invitations.Validity - TimeSpan.FromSeconds(1));
        Assert.Null(_invitations.Refuse(Request(secret, "first")));
        _time.Advance(Invitations.Validity - TimeSpan.FromSeconds(1));
        var (early, areLeft) = _invitations.End();
        Assert.Empty(early);
        Assert.True(areLeft);

        _time.Advance(TimeSpan.FromSeconds(1));
        (string[] late, areLeft) = _invitations.End();
        Assert.Equal(["https://10.0.0.2:2380"], late);
        Assert.False(areLeft);
    }

    [Fact]
    public void A_trial_whose_answer_has_credentials_uses_the_token_up()
    {
        string secret = _invitations.Add(new(Etcd: new("urls", Password: "hush")));

        Assert.Null(_invitations.Refuse(Request(secret, "first") with { IsTrial = true }));
        Assert.NotNull(_invitations.Refuse(Request(secret, "second") with { IsTrial = true }));
    }

    private static JoinRequest Request(string secret, string claim, string peerUrl = "https://10.0.0.2:2380") =>
        new(secret, claim, "b", peerUrl, new("b", "10.0.0.2", 2379, Key: ""));
}
