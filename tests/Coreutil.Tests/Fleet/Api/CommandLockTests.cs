using Coreutil.Fleet.Reservations;
using Coreutil.Fleet.Reservations.Queue;

namespace Coreutil.Tests.Fleet.Api;

// A command writes only while the store has its ticket, because others would otherwise go ahead.
public sealed class CommandLockTests
{
    [Fact]
    public async Task A_ticket_that_has_expired_during_the_judgement_is_written_again()
    {
        await using var machine = new FakeMachine();
        var cancel = TestContext.Current.CancellationToken;
        machine.Run(machine.Mirror.RunAsync);
        Assert.True(await machine.Registry.WaitUntilLiveAsync(FakeMachine.Ttl, cancel));
        var gate = new CommandLock(machine.Registry, _ => Task.FromResult(machine.Registry.Snapshot), machine.Time, new(TicketId: "own"));
        string ticket = machine.Layout.Ticket("own");
        int judgements = 0;

        string? duringWrites = await gate.PassAsync(_ => Judge(), cancel);

        Assert.NotNull(duringWrites);

        Change<string?> Judge()
        {
            if (++judgements == 2)
            {
                machine.Keys.Expire(ticket);
                machine.Time.Advance(TimeSpan.FromSeconds(16));
            }

            return new(new("a drain", Claims.OfDrain(["m1"])), _ => Task.FromResult(machine.Keys[ticket]));
        }
    }
}
