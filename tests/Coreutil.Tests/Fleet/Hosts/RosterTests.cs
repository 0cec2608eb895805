using Coreutil.Cluster.Access;
using Coreutil.Cluster.Join;
using Coreutil.Core.Tls;
using Coreutil.Fleet.Hosts;

namespace Coreutil.Tests.Fleet.Hosts;

public sealed class RosterTests
{
    private static readonly Host _member = HostAt(1);
    private static readonly Host _worker = HostAt(2) with { IsWorker = true };
    private static readonly Host _removed = HostAt(3) with { State = HostState.Removed };
    private static readonly Host[] _hosts = [_member, _worker, _removed];

    [Theory]
    [InlineData(false, Roster.AuthorityName, null, Standing.Member)]
    [InlineData(true, Roster.AuthorityName, null, Standing.Stranger)]
    [InlineData(true, null, null, Standing.Stranger)]
    [InlineData(true, "CN=laptops", null, Standing.Member)]
    [InlineData(false, null, "unknown authority", Standing.Stranger)]
    public void An_unlisted_key_counts_until_the_roster_closes_or_with_another_authority(
        bool isClosed, string? authority, string? refusal, Standing standing) =>
        Assert.Equal(standing, new Roster(_hosts, isClosed).StandingOf(new("other", refusal) { Authority = authority }));

    [Fact]
    public void A_removed_key_is_refused_even_before_the_roster_closes() =>
        Assert.Contains("was removed", new Roster(_hosts, isClosed: false).RefuseMachine(KeyOf(_removed)), StringComparison.Ordinal);

    [Fact]
    public void A_worker_answers_only_at_its_address_and_never_as_a_member()
    {
        var roster = new Roster(_hosts, isClosed: true);
        var key = KeyOf(_worker) with { Refusal = "unknown authority" };

        Assert.Null(roster.RefuseMachine(key with { CalledHost = _worker.Address }));
        Assert.NotNull(roster.RefuseMachine(key with { CalledHost = _member.Address }));
        Assert.NotNull(roster.RefuseMember(key with { CalledHost = _worker.Address }));
    }

    [Fact]
    public void A_removed_member_that_still_answers_a_worker_is_outvoted()
    {
        Host[] honest = [_member];
        Host[] forged = [_removed with { State = HostState.Present }];

        Assert.Same(honest, WorkerProxy.Choose([(forged, 999), (honest, 5), ([_member], 5), ([], 0)]));
        Assert.Null(WorkerProxy.Choose([([], 0)]));
    }

    [Theory]
    [InlineData(1, 0, 2, null)]
    [InlineData(3, 0, 2, null)]
    [InlineData(1, 0, 1, "stops when either of them fails")]
    [InlineData(3, 0, 1, "no more losses than one of 3")]
    [InlineData(3, 1, 1, "survives no further loss")]
    [InlineData(5, 1, 2, "survives the loss of only 2 more")]
    [InlineData(7, 0, 2, "make each write slower")]
    public void An_invitation_warns_of_a_less_safe_cluster(int members, int ill, int added, string? words)
    {
        string[] warnings = [.. InvitationCheck.JudgeMembers(members, [.. Enumerable.Repeat("10.0.0.3", ill)], added, "setup")];

        Assert.Equal(words is null ? 0 : 1, warnings.Length);
        Assert.All(warnings, warning => Assert.Contains(words!, warning, StringComparison.Ordinal));
    }

    private static Host HostAt(int number) => new($"m{number}", $"10.0.0.{number}", 2379, MachineKey.Make().Public);

    private static ShownKey KeyOf(Host host) => new(host.Fingerprint, Refusal: null) { Authority = Roster.AuthorityName };
}
