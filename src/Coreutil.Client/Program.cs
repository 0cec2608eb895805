using Coreutil.Core.CommandLine;
using Coreutil.Fleetctl;

return await ProcessContext.RunAsync((context, cancel) => FleetctlApplet.Declaration.InvokeAsync(context, args, cancel));
