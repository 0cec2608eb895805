using Coreutil.Supervisor.Exec;
using Coreutil.Supervisor.Guard;

if (GuardStart.TryRunInImage() is { } exitCode)
{
    return exitCode;
}

ExecutorImage.CloseInherited();
return Executor.Run();
