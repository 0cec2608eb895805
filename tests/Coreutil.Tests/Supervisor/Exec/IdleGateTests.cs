using Coreutil.Core.Linux;
using Coreutil.Supervisor.Exec;

namespace Coreutil.Tests.Supervisor.Exec;

public sealed class IdleGateTests
{
    // Type=idle: the waiting processes continue each time all jobs are complete.
    [Fact]
    public unsafe void Waiting_processes_continue_each_time_the_gate_opens()
    {
        var gate = new IdleGate();
        for (int round = 0; round < 2; round++)
        {
            int end = LibC.FileControl(gate.Join(), LibC.DuplicateCloseOnExec, 3);
            LocalSockets.SetPatience(end, seconds: 30);

            gate.Open();

            byte one;
            Assert.Equal(0, LibC.Read(end, &one, 1));
            Assert.Equal(0, LibC.Close(end));
        }
    }
}
