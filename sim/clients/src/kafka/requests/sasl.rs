//! Logins by SASL: <https://kafka.apache.org/protocol#sasl_handshake>.

use super::{Api, Link, SASL_HANDSHAKE};
use crate::access::{self, Access};
use crate::binary::{Reader, Writer};
use crate::{Trouble, passwords};
use sha2::{Sha256, Sha512};

const SASL_AUTHENTICATE: Api = Api("SaslAuthenticate", 36, 0);

impl Link {
    /// Logs in, if the clients have a mechanism.
    pub(super) async fn log_in(&mut self) -> Result<(), Trouble> {
        let Access { mechanism, user, password, .. } = access::get();
        if mechanism.is_empty() {
            return Ok(());
        }
        if self.ask(SASL_HANDSHAKE, Writer::default().short_text(&mechanism), Reader::i16).await? != 0 {
            return Err(Trouble::refused(
                401,
                format!("this listener doesn't take the mechanism {mechanism}"),
            ));
        }
        if mechanism == "PLAIN" {
            return self.prove(&format!("\0{user}\0{password}")).await.map(drop);
        }
        let first = format!("n,,n={},r=hogwash", user.replace('=', "=3D").replace(',', "=2C"));
        let challenge = self.prove(&first).await?;
        let scram =
            if mechanism.ends_with("512") { passwords::scram::<Sha512> } else { passwords::scram::<Sha256> };
        let last = scram(&password, [&first, &challenge])
            .ok_or_else(|| Trouble::refused(401, "a malformed challenge of SCRAM"))?;
        self.prove(&last).await.map(drop)
    }

    /// Sends one `message` of the mechanism, and returns the broker's.
    async fn prove(&mut self, message: &str) -> Result<String, Trouble> {
        let answer = self.ask(SASL_AUTHENTICATE, Writer::default().block(message.as_bytes()), |reader| {
            Ok((reader.i16()?, reader.short_text()?, reader.text()?))
        });
        match answer.await? {
            (0, _, answer) => Ok(answer),
            // A job may still have to make the user.
            (_, why, _) => Err(Trouble::unavailable(format!("the login by SASL is refused: {why}"))),
        }
    }
}
