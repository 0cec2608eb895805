namespace Coreutil.Cluster.Backups;

/// <summary>A backup or a restore has failed or was refused. The message tells what to do.</summary>
public sealed class BackupException(string message, Exception? inner = null) : Exception(message, inner);
