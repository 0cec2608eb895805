using Coreutil.Fleet.Health;

namespace Coreutil.Tests.Fleet.Health;

// docs/reference/failover.md, "Primary and standbys"
public sealed class PrimaryCandidateTests
{
    [Theory]
    [InlineData("200", true)]
    [InlineData("307", false)]
    [InlineData("200 503", false)]
    [InlineData("200 TimedOut TimedOut", true)]
    [InlineData("503 TimedOut", false)]
    [InlineData("200 NoAnswer", true)]
    [InlineData("200 NoAnswer 200 NoAnswer", true)]
    [InlineData("200 NoAnswer NoAnswer", false)]
    public void Only_a_clear_answer_changes_the_role(string answers, bool passes)
    {
        var candidate = new PrimaryCandidate(new(new("http://192.0.2.1/primary"), default, Port: null, Restarts: 0));

        foreach (string answer in answers.Split(' '))
        {
            candidate.Add(answer switch
            {
                "200" or "307" => new(CheckOutcome.Passed, IsRedirect: answer == "307"),
                "503" => new(CheckOutcome.BadStatus),
                _ => new(Enum.Parse<CheckOutcome>(answer)),
            });
        }

        Assert.Equal(passes, candidate.Judge(inherited: null, rival: 0, now: 5)?.IsPrimary);
        Assert.Equal(!passes, candidate.HasDeclined);
    }

    [Theory]
    [InlineData(null, 0, 5)]
    [InlineData(null, 90, 91)]
    [InlineData(3L, 90, 3)]
    public void A_new_claim_outranks_all_others_whatever_the_clock_says_and_an_old_one_stays(long? inherited, long rival, long claim)
    {
        var candidate = new PrimaryCandidate(new(new("http://192.0.2.1/primary"), default, Port: null, Restarts: 0));
        Assert.Null(candidate.Judge(inherited, rival, now: 4));
        candidate.Add(new(CheckOutcome.Passed));

        Assert.Equal(new(claim, IsPrimary: claim > rival), candidate.Judge(inherited, rival, now: 5));
        Assert.Equal(new(claim, IsPrimary: false), candidate.Judge(inherited, rival: 100, now: 200));
    }
}
