using Coreutil.Supervisor.Exec;

ExecutorImage.CloseInherited();
return Executor.Run();
