namespace Coreutil.Confd.Settings;

/// <summary>A working server has refused the credentials themselves. A missing right is no such refusal.</summary>
internal enum CredentialRefusal
{
    /// <summary>The server does not remember the attempt.</summary>
    Uncounted,

    /// <summary>The server counts the attempts, and locks out all who share the login after a few.</summary>
    Counted,
}
